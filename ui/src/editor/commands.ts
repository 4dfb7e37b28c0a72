// The CLI commands that are equivalent to the editor's actions.
import { cli, scopeFlags, withInput } from "../components/cli";
import type { Content, Target } from "./types";

export interface Condition {
  /** The revision that the resource must be at. */
  revision?: string;
  create?: boolean;
  message: string;
}

function command(words: string[], target: Target, after: string[], flags: string[], condition: Condition): string {
  const { revision, create, message } = condition;
  const options = [...flags, ...scopeFlags(target)];
  if (revision) options.push("--if-revision", revision);
  if (create) options.push("--create");
  if (message) options.push("-m", message);
  const operands = [target.name, ...after];
  return target.name.startsWith("-") ? cli(words, options, "--", operands) : cli(words, operands, options);
}

const verb = (name: string, { kind }: Target): string[] => (kind === "config" ? [kind, name] : [name, kind]);

export const deleteCommand = (target: Target, condition: Condition): string =>
  command(verb("delete", target), target, [], [], condition);

export const rollbackCommand = (target: Target, revision: string, condition: Condition): string =>
  command(verb("rollback", target), target, [revision], [], condition);

/** Returns the name of a file for a text that does not fit in a command, and otherwise "". */
export const fileFor = ({ text, language }: Content): string =>
  text.length > 8192 || text.includes("\0") ? `edited.${language === "text" ? "txt" : language}` : "";

export function putCommand(target: Target, content: Content, asValue: boolean, condition: Condition): string {
  const file = fileFor(content);
  const line = asValue
    ? command(
        ["config", "put"],
        target,
        file ? [] : ["-"],
        ["--format", content.language, ...(file ? ["--file", file] : [])],
        condition,
      )
    : command(["put", target.kind], target, [], ["-f", file || "-"], condition);
  return file ? line : withInput(line, content.text);
}
