// A real gRPC client of Node: calls xds:///web without end and says who answers, or "failed", whenever that changes.
const grpc = require('@grpc/grpc-js');
require('@grpc/grpc-js-xds').register();

const identity = (b) => b;
const Client = grpc.makeGenericClientConstructor({
  who: { path: '/demo.Echo/Who', requestStream: false, responseStream: false, requestSerialize: identity, requestDeserialize: identity, responseSerialize: identity, responseDeserialize: identity },
}, 'Echo');
const client = new Client('xds:///web', grpc.credentials.createInsecure());
let last = '';

function again() {
  client.who(Buffer.alloc(0), new grpc.Metadata(), { deadline: Date.now() + 1000 }, (err, answer) => {
    const now = err ? 'failed' : answer.toString();
    if (err && last !== now) console.error(err.message);
    if (now !== last) console.log(last = now);
    setTimeout(again, 20);
  });
}
again();
