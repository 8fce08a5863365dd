/** Emits a process warning in Node.js, and writes to the console in a browser. */
export function warn(text: string): void {
  const { process } = globalThis as { process?: { emitWarning?: (text: string, type: string) => void } };
  if (process?.emitWarning) process.emitWarning(text, "EunoeWarning");
  else console.warn(`EunoeWarning: ${text}`);
}
