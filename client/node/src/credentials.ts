// Tokens and TLS settings.
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { isIP } from "node:net";
import { checkServerIdentity, createSecureContext, type ConnectionOptions, type SecureContext } from "node:tls";
import { checkOptions } from "./arguments.js";
import { SuperClusterError, invalid, toError } from "./errors.js";

const MAX_TOKEN_BYTES = 32 << 10;

/** Certificates and keys in PEM format. Files are read again for each connection. */
export interface TlsOptions {
  /** The CAs that sign the certificates of the servers. Default: those of Node.js. */
  ca?: string | Buffer;
  caFile?: string;
  /** The client certificate. */
  cert?: string | Buffer;
  certFile?: string;
  /** The private key of the client certificate. */
  key?: string | Buffer;
  keyFile?: string;
  /** The name to verify in the certificates of the servers. Default: the host of the URL. */
  serverName?: string;
}

export type TokenFunction = () => string | Promise<string>;

/** Returns the function that reads the current token, if the client has one. */
export function tokenSource(token?: string | TokenFunction, file?: string): (() => Promise<string>) | undefined {
  if (token !== undefined && file !== undefined) throw invalid("set either token or tokenFile, not both");
  if (file !== undefined) {
    if (typeof file !== "string" || file === "") throw invalid("tokenFile must be a path");
    return () => readToken(file);
  }
  if (token === undefined) return undefined;
  if (typeof token === "function") return () => callToken(token);
  const fixed = Promise.resolve(checkToken(token, "the token"));
  return () => fixed;
}

async function readToken(file: string): Promise<string> {
  const bytes = await readFile(file).catch((cause: unknown) => {
    throw toError(cause, "invalid", "cannot read the token file");
  });
  const utf16 = bytes[0] === 0xff && bytes[1] === 0xfe; // as Windows PowerShell writes files
  return checkToken(bytes.toString(utf16 ? "utf16le" : "utf8"), `the token in ${file}`);
}

async function callToken(source: TokenFunction): Promise<string> {
  let token;
  try {
    token = await source();
  } catch (cause) {
    throw new SuperClusterError("unauthenticated", "the token function failed", { cause });
  }
  return checkToken(token, "the result of the token function");
}

function checkToken(value: unknown, what: string): string {
  if (typeof value !== "string") throw invalid(`${what} must be a string`);
  const token = value.trim(); // also removes a byte order mark
  if (token === "") throw invalid(`${what} is empty`);
  if (token.length > MAX_TOKEN_BYTES) throw invalid(`${what} is larger than 32 KiB`);
  if (/[^!-~]/.test(token)) throw invalid(`${what} must be one word of printable ASCII characters`);
  return token;
}

/** Whether a token can be sent to the server without TLS. Names are not resolved. */
export function isLoopback({ hostname }: URL): boolean {
  return hostname === "localhost" || hostname === "[::1]" || /^127(\.\d+){3}$/.test(hostname);
}

export function secureContext(tls: TlsOptions): SecureContext {
  checkOptions(tls, ["ca", "caFile", "cert", "certFile", "key", "keyFile", "serverName"]);
  try {
    const [ca, cert, key] = [readPem(tls, "ca"), readPem(tls, "cert"), readPem(tls, "key")];
    if ((cert === undefined) !== (key === undefined)) throw invalid("a client certificate requires both cert and key");
    if (ca !== undefined) new X509Certificate(ca); // createSecureContext accepts any text as a CA
    return createSecureContext({ ca, cert, key });
  } catch (cause) {
    throw toError(cause, "invalid", "cannot load the TLS settings");
  }
}

function readPem(tls: TlsOptions, name: "ca" | "cert" | "key"): string | undefined {
  const file = tls[`${name}File`];
  if (file !== undefined && tls[name] !== undefined) throw invalid(`set either ${name} or ${name}File, not both`);
  const text = (file === undefined ? tls[name] : readFileSync(file))?.toString().trim();
  if (text !== undefined && !text.includes("-----BEGIN ")) {
    throw invalid(`${file ?? `tls.${name}`} is not in PEM format`, `to read a file, set tls.${name}File`);
  }
  return text;
}

/**
 * Returns the options that verify a server's certificate for a name. An IP address cannot be sent as the server name.
 * @internal
 */
export function expectServer(name: string | undefined): Pick<ConnectionOptions, "servername" | "checkServerIdentity"> {
  if (!name || !isIP(name)) return { servername: name };
  return { servername: "", checkServerIdentity: (_, certificate) => checkServerIdentity(name, certificate) };
}
