// Builds the CLI command that is equivalent to an action.
import { scope } from "../shell/router.svelte";

type Word = string | false | undefined | readonly (string | false | undefined)[];

/** Quotes a word for a POSIX shell. */
export const quote = (word: string): string =>
  /^[\w@%+:,./-][\w@%+=:,./-]*$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;

/** Returns a command line. Words that are false or undefined are left out. */
export const cli = (...words: Word[]): string =>
  ["supercluster", ...words.flat().filter((word) => typeof word === "string")].map(quote).join(" ");

/**
 * Returns the flags that select a tenant and a namespace, by default the current ones. `default` is
 * spelled out, because the user's context may select another one.
 */
export function scopeFlags({ tenant, namespace }: { tenant?: string; namespace?: string } = scope): string[] {
  const flag = (name: string, value?: string): string[] => (value ? [name, value] : []);
  return [...flag("-t", tenant), ...flag("-n", namespace)];
}

/** Passes text to the standard input of a command, byte for byte. */
export function withInput(command: string, text: string): string {
  if (!text.endsWith("\n") || /^END$|\r/m.test(text)) return `printf %s ${quote(text)} | ${command}`;
  return `${command} <<'END'\n${text}END`;
}
