// Makes the calls that standard input describes; see caller in calls_test.go.
const grpc = require('@grpc/grpc-js');
require('@grpc/grpc-js-xds').register();

const identity = (bytes) => bytes;
const clients = {};

function call(target, path, metadata) {
  clients[target] ??= new grpc.Client(`xds:///${target}`, grpc.credentials.createInsecure());
  return new Promise((resolve) => {
    const done = (error, response) => resolve(error ? error.code : response.toString());
    clients[target].makeUnaryRequest(path, identity, identity, Buffer.alloc(0), metadata, { deadline: Date.now() + 12000 }, done);
  });
}

async function main() {
  for await (const line of require('readline').createInterface({ input: process.stdin })) {
    const [target, path, count, ...headers] = line.trim().split(' ');
    const results = [];
    for (let n = 0; n < Number(count); n++) {
      const metadata = new grpc.Metadata();
      for (const header of headers) metadata.add(...header.replace('#', n).split('='));
      results.push(await call(target, path, metadata));
    }
    console.log(results.join(' '));
  }
  process.exit(0);
}
main();
