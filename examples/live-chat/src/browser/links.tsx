// Makes the web addresses in a text clickable. Each link shows the address that it opens.
import type { VNode } from "preact";

/** Ends before a control character, which could disguise it, and before the punctuation of its sentence. */
const ADDRESS = /(\bhttps?:\/\/[^\s<>"\p{C}]*[^\s<>"\p{C}.,;:!?')\]])/iu;

export function LinkedText({ text }: { text: string }): VNode {
  // The pieces at odd indexes are the matches.
  const pieces = text.split(ADDRESS).map((piece, index) =>
    index % 2 === 1 && isHonest(piece) ? (
      <a href={piece} target="_blank" rel="noopener noreferrer" dir="ltr">
        {piece}
      </a>
    ) : (
      piece
    ),
  );
  return <p dir="auto">{pieces}</p>;
}

/** `https://shop.example@other.example` seems to name another host than it does. */
function isHonest(address: string): boolean {
  if (!URL.canParse(address)) return false;
  const { username, password } = new URL(address);
  return username === "" && password === "";
}
