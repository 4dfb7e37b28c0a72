// Has the server convert and validate the text in an editor.
import { ApiError, request } from "../api/http";
import type { CheckResourcesResponse, DocumentError, ParsedDocument, ParseDocumentsResponse } from "../api/types";
import { bytes } from "../components/format";
import { placeOf } from "./kinds";
import { byteLength, toBase64 } from "./text";
import type { Content, Problem, Target } from "./types";

export interface Checked {
  problems: Problem[];
  /** The resource to write. It is absent if the text is invalid. */
  write?: { target: Target; resource: unknown };
  /** True if the check did not finish, and may do so later. */
  incomplete?: boolean;
}

const maxValue = 1 << 20;

const post = <T>(path: string, body: unknown): Promise<T> => request("POST", path, { body, repeatable: true });

const error = (message: string, line = 0, column = 0): Problem => ({ severity: "error", message, line, column });
const warning = (message: string): Problem => ({ severity: "warning", message, line: 0, column: 0 });

type Failure = Pick<DocumentError, "kind" | "field" | "message" | "hint"> & Partial<DocumentError>;

export const isInvalid = ({ kind }: Failure): boolean => kind === "invalid" || kind === "too-large";

/** Returns the path of an error's field within its document, such as `hosts[0]`. */
const fieldOf = ({ field }: Failure): string => field.replace(/^(documents\[0\]\.resource\.)?\w+\./, "");

function describe(failure: Failure): string {
  const field = fieldOf(failure);
  const message = failure.line ? failure.message.replace(/: line \d+(, column \d+)?:/, ":") : failure.message;
  const ofValue = failure.reason === "schema-violation" ? "" : "the value ";
  const subject = field === "value" ? ofValue : field && `${field}: `;
  return subject + message + (failure.hint && ` (${failure.hint})`);
}

function denial({ name }: Target, { message, hint }: Failure): Problem {
  const reason = message.replace(/^permission denied( for ".*?")?:? ?/, "");
  const advice = hint || "use another name, or ask an administrator for a role that allows it";
  return error(`you may not write "${name}"${reason && `: ${reason}`} (${advice})`);
}

/**
 * Validates a resource against the stored records. If the server cannot tell whether it is valid,
 * the write stays possible, because the server validates it again.
 */
async function checkStored(
  target: Target,
  resource: unknown,
  locate: (failure: Failure) => Problem,
  at_once = false,
): Promise<Checked> {
  const result = await post<CheckResourcesResponse>("/resource-check", { documents: [{ resource }], at_once }).then(
    ({ results }) => results[0],
    (cause) => ({ error: ApiError.from(cause), warnings: [] }),
  );
  const problems = result.warnings.map(warning);
  if (result.error && isInvalid(result.error)) return { problems: [locate(result.error), ...problems] };
  const denied = result.error?.kind === "denied";
  if (result.error) {
    problems.unshift(
      denied ? denial(target, result.error) : warning(`the check is incomplete: ${describe(result.error)}`),
    );
  }
  return { problems, write: { target, resource }, incomplete: !!result.error && !denied };
}

/** Checks the value of a config entry. */
export async function checkValue(target: Target, { text, language }: Content): Promise<Checked> {
  if (!target.name) return { problems: [error("enter a name")] };
  const excess = byteLength(text) - maxValue;
  if (excess > 0) return { problems: [error(`a value can have at most 1 MiB: remove ${bytes(excess)}`)] };
  const format = `FORMAT_${language.toUpperCase()}`;
  const config = { ...placeOf(target), name: target.name, format, value: toBase64(text) };
  return checkStored(target, { config }, (failure) => error(describe(failure), failure.line, failure.column));
}

/** Returns the line of a field, or of the closest field that contains it. */
function lineOf(document: ParsedDocument, field: string): number {
  let path = field;
  while (path && !Object.hasOwn(document.field_lines, path)) path = path.replace(/(^|[.[])[^.[]*$/, "");
  return path ? document.field_lines[path] : 0;
}

/** Rejects a document that would write another resource than the one on the page. */
function mismatch(target: Target, document: ParsedDocument): Problem | undefined {
  if (document.kind !== target.kind) return error(`the kind must be ${target.kind}`, document.line);
  const changed = (["name", "tenant", "namespace"] as const).find((field) => document[field] !== target[field]);
  if (!target.name || !changed) return undefined;
  const message = `the ${changed} must remain "${target[changed]}": to use another one, create a new resource`;
  return error(message, lineOf(document, changed));
}

/**
 * Checks a resource in YAML. A target without a name stands for a new resource. With `overPending`,
 * the check ignores the running rollout, whose version the write is going to replace.
 */
export async function checkDocument(target: Target, { text }: Content, overPending = false): Promise<Checked> {
  const { documents, errors } = await post<ParseDocumentsResponse>("/document-parse", { text, ...placeOf(target) });
  if (errors.length) return { problems: errors.map((e) => error(describe(e), e.line, e.column)) };
  if (documents.length !== 1) {
    const message = "the text must contain one document: use `supercluster apply` for several";
    return { problems: [error(message, documents[1]?.line)] };
  }
  const [document] = documents;
  const wrong = mismatch(target, document);
  if (wrong) return { problems: [wrong] };
  const { kind, tenant, namespace, name } = document;
  const checked = await checkStored(
    { kind, tenant, namespace, name },
    document.document?.resource,
    (failure) => error(describe(failure), lineOf(document, fieldOf(failure))),
    overPending,
  );
  return { ...checked, problems: [...checked.problems, ...document.warnings.map(warning)] };
}
