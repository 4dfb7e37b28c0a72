// Package transform applies transform and fault policies in the built-in proxy: changes to headers and JSON
// bodies, CORS, compression, limits and buffers for request bodies, and injected faults.
//
// A body streams unless a policy needs all of it, and is never decompressed. A JSON body that cannot be
// changed does not pass. The filters are safe for concurrent use.
package transform
