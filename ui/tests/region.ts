// Runs a region of three nodes with TLS, and an OpenID Connect provider that it trusts.
import { execFile, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { binary, freeOffset, Server, uiFlags } from "./server";

const names = ["n1", "n2", "n3"];

/** The CLI of a region, which uses the certificate of an operator. It can also run `supercluster ui`. */
export class Region extends Server {
  readonly nodes = names.map((_, i) => new Server(this.offset + 10 * i));
  private provider?: ChildProcess;

  static async create(): Promise<Region> {
    const region = new Region(await freeOffset());
    await region.sh(`supercluster tls ca --out tls
      supercluster tls issue node --host 127.0.0.1 --host localhost --out tls
      supercluster tls issue ops --out tls`);
    const [issuer] = await Promise.all([region.startProvider(), ...names.map((_, i) => region.startNode(i))]);
    await region.sh(`supercluster issuer add corp --url ${issuer} --client-id ui --ca-file provider.pem --timeout 60s
      supercluster tenant create shop`);
    await region.apply(
      `{kind: binding, tenant: "*", name: staff, roles: [admin], subjects: [{oidc: {issuer: corp, user: id2}}]}`,
    );
    return region;
  }

  private tls(file: string): string {
    return join(this.dir, "tls", file);
  }

  override get env(): NodeJS.ProcessEnv {
    return {
      ...super.env,
      SUPERCLUSTER_SERVER: this.nodes.map(({ offset }) => `127.0.0.1:${8502 + offset}`).join(","),
      SUPERCLUSTER_CA: this.tls("ca.pem"),
      SUPERCLUSTER_CERT: this.tls("ops.pem"),
      SUPERCLUSTER_KEY: this.tls("ops.key"),
    };
  }

  /** Returns the URL of a path below /ui/ on a node, which is numbered from 1. */
  override url(path = "", node = 1): string {
    return super.url(path, node).replace("http:", "https:");
  }

  startNode(i: number): Promise<void> {
    const ports = { http: 8500, grpc: 8502, dns: 8600, probe: 8303, admin: 8505 };
    const node = this.nodes[i];
    const args = [
      ["server", "--bootstrap", "--node", names[i], "--data-dir", "data", "--operator", "ops", ...uiFlags],
      ["--tls-cert", this.tls("node.pem"), "--tls-key", this.tls("node.key"), "--tls-client-ca", this.tls("ca.pem")],
      ...names.map((name, n) => ["--member", `${name}=127.0.0.1:${8300 + this.nodes[n].offset}`]),
      ...Object.entries(ports).map(([flag, port]) => [`--${flag}`, `127.0.0.1:${port + node.offset}`]),
    ];
    return node.start(args.flat(), /ready in/);
  }

  private async startProvider(): Promise<string> {
    const program = join(dirname(binary), "testprovider");
    const build = ["build", "-ldflags=-w", "-o", program, "./test/testutil/testprovider"];
    await promisify(execFile)("go", build, { cwd: dirname(dirname(binary)) });
    const provider = spawn(program, [this.url("callback")], { cwd: this.dir, stdio: ["ignore", "pipe", "ignore"] });
    this.provider = provider;
    process.once("exit", () => provider.kill());
    return String((await once(provider.stdout, "data"))[0]).trim();
  }

  /** Starts `supercluster ui` with a token instead of the certificate, if one is given, and returns its URL. */
  async openUI(token?: string): Promise<string> {
    await this.start(["ui", "--no-open", ...uiFlags, ...(token ? ["--token", token] : [])], /#token=\w+\n/);
    return /http:\S+/.exec(this.output)![0];
  }

  override async close(): Promise<void> {
    this.provider?.kill();
    await Promise.all(this.nodes.map((node) => node.kill().then(() => node.close())));
    await super.close();
  }
}
