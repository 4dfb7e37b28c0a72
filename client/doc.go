// Package client reads configuration, feature flags and service addresses from the memory of the
// program, and keeps them current. It also connects to the API of a region, with failover and retries.
//
// # Handles
//
// [Watch], [WatchPrefix], [WatchLayers], [Client.Flags] and [Client.WatchService] load a value and
// return a handle. Reading a handle takes no lock and does no I/O. One stream keeps all handles of a
// client current. While no server is reachable, or if a new value cannot be decoded, a handle keeps
// its last value and describes the problem in its [Status]. With Config.CacheFile, a program can also
// start while no server is reachable.
//
// # Secrets
//
// [Client.WatchSecret] returns a handle for the current version of a secret, and [Client.Secret] reads
// it once. The values stay in memory: they are never in the cache file or in an error.
//
// # Discovery
//
// [Client.Lookup] returns the endpoints of a service. [Client.Transport] and [Client.Resolver] send
// HTTP requests and gRPC calls to them. [Client.Register] keeps an instance registered.
//
// # Leases, locks and keys
//
// [Client.Grant] returns a lease that keeps itself alive. [Client.Acquire] waits for a lock or a permit
// of a semaphore, and [Client.Campaign] for the leadership of an election. Each has a context that is
// canceled when it is lost. [Lock.Fence] makes a write of a key or a config entry fail once the lock
// has passed on.
//
// # Other calls
//
// A [Client] is a grpc.ClientConnInterface. Pass it to the constructors of the generated package
// supercluster/api/gen/supercluster/v1 to call any service of the API.
//
// A unary call that fails with a retryable error is sent again to the next server, with
// exponential backoff, until its context ends. Give every call a deadline. If no server accepts a
// connection, the call fails after three rounds. If every server is sealed or unreachable, it fails
// with [ErrSealed] after one. A stream that the caller opens goes to the first
// server that accepts it and is never reopened automatically.
//
// A write is retried even if its outcome is unknown. Use [Client.PrepareWrite] to give it a request
// ID, which the region applies at most once. [Client.PutConfig] and [Client.DeleteConfig] do so.
//
// # Errors
//
// Test the kind of an error with errors.Is and a constant such as [ErrNotFound], or read its fields
// with errors.As and [Error]. The error of a unary call wraps its gRPC status, so status.Code and
// status.FromError work too.
//
// The package reads no environment variables, prints nothing, and imports no server package. A client
// without handles, leases or registrations starts no goroutines other than those of gRPC. A Client and its
// handles are safe for concurrent use.
package client
