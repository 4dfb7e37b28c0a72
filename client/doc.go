// Package client connects to the servers of one region, with failover and retries.
//
// A [Client] is a grpc.ClientConnInterface. Pass it to the constructors of the generated package
// supercluster/api/gen/supercluster/v1 to call any service of the API.
//
// A unary call that fails with a retryable error is sent again to the next server, with
// exponential backoff, until its context ends. Give every call a deadline. If no server accepts a
// connection, the call fails after three rounds. A stream is opened on the first server that
// accepts it and is never reopened automatically.
//
// A write is retried even if its outcome is unknown. Use [Client.PrepareWrite] to give it a request
// ID, which the region applies at most once.
//
// Set Config.Token to authenticate with an API token or a JWT instead of a client certificate.
//
// An error that a server returned wraps its gRPC status, so status.Code and status.FromError work.
//
// The package keeps no cache, reads no files or environment variables, prints nothing, and imports
// no server package. A Client is safe for concurrent use.
package client
