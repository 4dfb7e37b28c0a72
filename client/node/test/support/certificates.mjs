import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { directory } from "./fixtures.mjs";

/** Creates a self-signed certificate for the names, such as `DNS:web` or `IP:127.0.0.1`. */
export function certificate(t, names) {
  const path = directory(t);
  const [certFile, keyFile] = [join(path, "cert.pem"), join(path, "key.pem")];
  const args = "req -x509 -nodes -days 1 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=test".split(" ");
  execFileSync("openssl", [...args, "-addext", `subjectAltName=${names}`, "-out", certFile, "-keyout", keyFile], {
    stdio: "pipe",
  });
  return { certFile, keyFile, cert: readFileSync(certFile), key: readFileSync(keyFile) };
}
