// A message's file: a button that downloads it, and a preview if it is a picture.
import { type Attachment, byId } from "@eunoe/client/browser";
import type { VNode } from "preact";
import { useState } from "preact/hooks";

import { FILE_BYTES_MAX, PURPOSE as purpose } from "../settings.js";
import { Icon, Problem } from "./elements.js";
import { formatSize, save } from "./files.js";
import type { Session } from "./session.js";
import { useAction, useLive } from "./tasks.js";

/** The sender chooses the type. A browser never runs content of these types, as it would SVG or HTML. */
const RASTER_TYPES = ["image/avif", "image/gif", "image/jpeg", "image/png", "image/webp"];

interface Props {
  session: Session;
  chatId: string;
  file: Attachment;
}

export function AttachedFile(props: Props): VNode {
  const { name, size, contentType } = props.file;
  const { isBusy, problem, run } = useAction();
  return (
    <>
      {RASTER_TYPES.includes(contentType) && size <= FILE_BYTES_MAX && <Preview {...props} />}
      <button class="file" aria-disabled={isBusy} onClick={() => run(async () => save(name, await read(props)))}>
        <Icon name="clip" />
        <span class="unseen">Download </span>
        <bdi>{name}</bdi> <small>{formatSize(Number(size))}</small>
      </button>
      <Problem text={problem} />
    </>
  );
}

function Preview(props: Props): VNode | null {
  const [url, setUrl] = useState<string>();
  const [isBroken, setBroken] = useState(false);
  const { refusal } = useLive(
    async (signal) => {
      const blob = new Blob(await read(props, signal), { type: props.file.contentType });
      signal.throwIfAborted();
      const created = URL.createObjectURL(blob);
      // The page keeps no copy of an erased picture.
      signal.addEventListener("abort", () => URL.revokeObjectURL(created));
      setUrl(created);
    },
    [props.file.id],
  );
  if (isBroken || refusal) return null;
  return (
    <div class="picture">
      {url && <img src={url} alt={`Preview of ${props.file.name}`} onError={() => setBroken(true)} />}
    </div>
  );
}

async function read({ session, chatId, file }: Props, signal?: AbortSignal): Promise<BlobPart[]> {
  const chunks = [];
  const request = { conversation: byId(chatId), attachmentId: file.id, purpose };
  for await (const chunk of session.client.chat.download(request, { signal })) chunks.push(chunk);
  return chunks;
}
