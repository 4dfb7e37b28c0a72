// The request that the form explains.
import { ApiError } from "../../api/http";
import { cli, scopeFlags } from "../../components/cli";

/** The fields of the form, which are also parameters of the URL. */
export type RequestFields = Record<"method" | "host" | "path" | "headers" | "gateway", string>;

const lines = (text: string): string[] =>
  text
    .split("\n")
    .map((line) => line.trim())
    .filter(Boolean);

/** Parses one header per line. The API separates the values of a repeated header with line feeds. */
export function parseHeaders(text: string): Map<string, string> {
  const headers = new Map<string, string>();
  for (const line of lines(text)) {
    const colon = line.indexOf(":");
    if (colon < 1) {
      const hint = "write one header per line, as in x-beta: 1";
      throw new ApiError({ kind: "invalid", message: `${JSON.stringify(line)} is not a valid header`, hint });
    }
    const [name, value] = [line.slice(0, colon).trim().toLowerCase(), line.slice(colon + 1).trim()];
    headers.set(name, headers.has(name) ? `${headers.get(name)}\n${value}` : value);
  }
  return headers;
}

export const explainCommand = ({ method, host, path, headers, gateway }: RequestFields): string =>
  cli(
    ["explain", "route", "--host", host, "--path", path],
    method !== "GET" && ["--method", method],
    lines(headers).flatMap((line) => ["--header", line]),
    !!gateway && ["--gateway", gateway],
    scopeFlags(),
  );
