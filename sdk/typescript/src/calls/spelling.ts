// Guesses which option an unknown key was meant to be.

const PRIVATE = /^(private|internal|hidden|secret|confidential|whisper|(agents?|staff)only|note)(note|message|only)?$/;

/** Whether a caller who wrote `key` wanted a private note. */
export function meansPrivate(key: string): boolean {
  return PRIVATE.test(normal(key)) || closest(key, ["private"]) !== undefined;
}

/** Whether `key` names a message's parent. */
export function meansParent(key: string): boolean {
  return /^parent(message)?(id)?$/.test(normal(key));
}

/** Returns the name that differs from `key` in case, separators, the prefix "is" or a typing mistake. */
export function closest(key: string, names: readonly string[]): string | undefined {
  const given = normal(key);
  const most = given.length >= 8 ? 2 : given.length >= 4 ? 1 : 0;
  for (let edits = 0; edits <= most; edits++) {
    const found = names.find((name) => isWithin(given, normal(name), edits));
    if (found !== undefined) return found;
  }
  return undefined;
}

function normal(key: string): string {
  return key.replace(/[-_ ]/g, "").toLowerCase().replace(/^is/, "");
}

/** Whether `edits` insertions, deletions, replacements or swaps of neighbours turn `a` into `b`. */
function isWithin(a: string, b: string, edits: number): boolean {
  if (a === b) return true;
  if (edits === 0 || Math.abs(a.length - b.length) > edits) return false;
  let at = 0;
  while (a[at] === b[at]) at++;
  const rest = (skipA: number, skipB: number): boolean =>
    isWithin(a.slice(at + skipA), b.slice(at + skipB), edits - 1);
  const isSwap = a[at] === b[at + 1] && a[at + 1] === b[at];
  return rest(1, 1) || rest(1, 0) || rest(0, 1) || (isSwap && rest(2, 2));
}
