// Checks the npm package etcd3. Usage: node client.js ADDRESS
const assert = require("node:assert/strict");
const { once } = require("node:events");
const { readFileSync } = require("node:fs");
const { Etcd3, EtcdLockFailedError } = require("etcd3");

async function keysAndWatches(client) {
  // Both watchers share one stream.
  const [one, all] = await Promise.all([client.watch().key("a").withPreviousKV().create(), client.watch().prefix("").create()]);
  const created = once(one, "put");
  await client.put("a").value("1");
  await created;
  const changed = once(one, "put");
  const deleted = once(all, "delete");
  const swap = () =>
    client.if("a", "Version", ">", 0).and("a", "Version", "<", 2).then(client.put("a").value("2")).else(client.get("a")).commit();
  assert.equal((await swap()).succeeded, true);
  assert.equal((await swap()).responses[0].response_range.kvs[0].value.toString(), "2");
  assert.deepEqual((await changed).map((kv) => kv.value.toString()), ["2", "1"]);
  await one.cancel();

  const lease = client.lease(600);
  await lease.put("b").value("3");
  assert.equal((await lease.keepaliveOnce()).TTL, "600");
  assert.deepEqual(await client.getAll().strings(), { a: "2", b: "3" });
  await lease.revoke();
  assert.equal((await deleted)[0].key.toString(), "b");
  await all.cancel();
}

async function locksAndTransactions(client) {
  await client.lock("lock").ttl(600).do(() => assert.rejects(client.lock("lock").acquire(), EtcdLockFailedError));
  const increment = () => client.stm({ retries: 20 }).transact(async (tx) => tx.put("sum").value((await tx.get("sum").number()) + 1));
  await Promise.all([increment(), increment(), increment()]);
  assert.equal(await client.get("sum").number(), 3);
}

async function election(client) {
  const race = client.election("race", 600);
  const first = race.campaign("first");
  await once(first, "elected");
  const second = race.campaign("second");
  const elected = once(second, "elected");
  const observer = await race.observe();
  assert.equal(observer.leader(), "first");
  const changed = new Promise((resolve) => observer.on("change", (leader) => leader === "second" && resolve()));
  await first.resign();
  await Promise.all([elected, changed]);
  await observer.cancel();
  await second.resign();
}

async function main() {
  const root = new Etcd3({
    // grpc-js would send the address as the TLS server name, which Node.js rejects.
    hosts: `https://${process.argv[2].replace("127.0.0.1", "localhost")}`,
    credentials: { rootCertificate: readFileSync("ca.pem"), certChain: readFileSync("client.pem"), privateKey: readFileSync("client.key") },
  });
  const client = root.namespace("node/");
  await client.delete().all();
  await keysAndWatches(client);
  await locksAndTransactions(client);
  await election(client);
  root.close();
  console.log("passed");
  process.exit(0);
}

main();
