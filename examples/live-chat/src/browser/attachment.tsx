// A message's file: a button that downloads it, and a preview if it is a picture.
import type { OpenConversation, PlainAttachment } from "@eunoe/client/browser";
import type { VNode } from "preact";
import { useState } from "preact/hooks";

import { FILE_BYTES_MAX } from "../settings.js";
import { Icon, Problem } from "./elements.js";
import { formatSize, save } from "./files.js";
import { useAction, useLive } from "./tasks.js";

/** The sender chooses the type. A browser never runs content of these types, as it would SVG or HTML. */
const RASTER_TYPES = ["image/avif", "image/gif", "image/jpeg", "image/png", "image/webp"];

interface Props {
  conversation: OpenConversation;
  file: PlainAttachment;
}

export function AttachedFile(props: Props): VNode {
  const { id, name, size, contentType } = props.file;
  const { isBusy, problem, run } = useAction();
  const download = async (): Promise<void> => save(name, [await props.conversation.download(id)]);
  return (
    <>
      {RASTER_TYPES.includes(contentType) && size <= FILE_BYTES_MAX && <Preview {...props} />}
      <button class="file" aria-disabled={isBusy} onClick={() => run(download)}>
        <Icon name="clip" />
        <span class="unseen">Download </span>
        <bdi>{name}</bdi> <small>{formatSize(size)}</small>
      </button>
      <Problem text={problem} />
    </>
  );
}

function Preview({ conversation, file }: Props): VNode | null {
  const [url, setUrl] = useState<string>();
  const [isBroken, setBroken] = useState(false);
  const { refusal } = useLive(
    async (signal) => {
      const blob = await conversation.download(file, { signal });
      signal.throwIfAborted();
      const created = URL.createObjectURL(blob);
      // The page keeps no copy of an erased picture.
      signal.addEventListener("abort", () => URL.revokeObjectURL(created));
      setUrl(created);
    },
    [file.id],
  );
  if (isBroken || refusal) return null;
  return (
    <div class="picture">
      {url && <img src={url} alt={`Preview of ${file.name}`} onError={() => setBroken(true)} />}
    </div>
  );
}
