// The privacy notice, with the countries and the retention period that the cluster reports.
import type { GetNoticeResponse } from "@eunoe/client/browser";
import type { VNode } from "preact";

/** Eunoe's retention period if the tenant has no rule. */
const DEFAULT_DAYS = 365;

export function Notice({ notice, facts }: GetNoticeResponse): VNode {
  const regions = new Intl.DisplayNames("en", { type: "region" });
  const rule = facts?.retentions.find((it) => it.retentionClass === "default");
  const controller = facts?.controller;
  const rows = {
    Controller: [controller?.name, controller?.address].filter(Boolean).join(", "),
    Contact: controller?.contact,
    "Stored in": facts?.countries.map((code) => regions.of(code.toUpperCase())).join(", "),
    "Kept for": `${rule?.messageDays ?? DEFAULT_DAYS} days`,
    Complaints: controller?.authority,
  };
  return (
    <>
      <p lang={notice?.language}>{notice?.text}</p>
      <dl class="facts">
        {Object.entries(rows).map(([term, value]) => value && [<dt>{term}</dt>, <dd>{value}</dd>])}
      </dl>
    </>
  );
}
