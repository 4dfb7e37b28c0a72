// Uses configuration, a flag and service discovery. Start `supercluster dev`, and then run:
//
//   node shop.mjs [URL]
import { once } from "node:events";
import { createServer } from "node:http";
import { Client } from "supercluster";

const client = new Client(process.argv[2] ?? "http://127.0.0.1:8500");

// Configuration: get() reads memory, and the client keeps the value current.
await client.put("shop/limits", "max: 5", { format: "yaml" });
const limits = await client.watch("shop/limits");
console.log("max:", limits.get().max);

const changed = new Promise((resolve) => limits.onChange(resolve));
await client.put("shop/limits", { max: 10 });
console.log("max after the change:", (await changed).max);

// Flags: the fallback applies until someone creates the flag.
const flags = await client.flags();
console.log("checkout:", flags.boolean("checkout", false, { targetingKey: "user-17" }));

// Discovery: register a server, wait until it is listed, and call it by name.
const server = createServer((_, response) => response.end(`at most ${limits.get().max} items`));
await once(server.listen(0, "127.0.0.1"), "listening");
await client.register({ service: "cart", address: "127.0.0.1", port: server.address().port });
for await (const cart of await client.watchService("cart")) {
  if (cart.endpoints.some(({ port }) => port === server.address().port)) break;
}
console.log("cart:", await (await client.fetch("http://cart/")).text());

await client.close(); // deregisters the instance
server.close();
