// Package batch sends the writes that wait at the same time together, over BatchService.StreamWrites.
// It also defines the methods and limits that clients and servers agree on.
//
// A write never waits for a timer, for a stream to open, or for the result of another write. It is sent
// as a single call instead of in a batch only if the server cannot have started it.
//
// A Sender is safe for concurrent use.
package batch

import (
	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
)

const (
	// MaxWrites limits the writes of a batch, and the unfinished writes of a stream.
	MaxWrites = 1024
	// MaxBytes limits the size of a batch.
	MaxBytes = 1 << 20
	// MaxWriteBytes limits the request of one write. A larger one would delay the others and save little.
	MaxWriteBytes = 64 << 10
)

// OmitHeader, with the value OmitValue, is the metadata of a stream whose responses to PutConfig have no entry.
const OmitHeader, OmitValue = "x-omit", "config"

// OmitConfig is the option of a call to PutConfig whose caller does not read the entry in the response.
type OmitConfig struct{ grpc.EmptyCallOption }

// Allows reports whether a method can be part of a batch. Transactions cannot, because they may read
// large values. Neither can methods that return a credential or wait for a lock.
func Allows(method string) bool {
	switch method {
	case pb.ConfigService_PutConfig_FullMethodName, pb.ConfigService_DeleteConfig_FullMethodName,
		pb.KVService_PutKey_FullMethodName, pb.KVService_DeleteKeys_FullMethodName,
		pb.LeaseService_GrantLease_FullMethodName, pb.LeaseService_RevokeLease_FullMethodName,
		pb.RegistryService_RegisterInstance_FullMethodName, pb.RegistryService_DeregisterInstance_FullMethodName,
		pb.RegistryService_PutService_FullMethodName, pb.RegistryService_DeleteService_FullMethodName,
		pb.RegistryService_PutRoute_FullMethodName, pb.RegistryService_DeleteRoute_FullMethodName,
		pb.ResourceService_PutResource_FullMethodName, pb.ResourceService_DeleteResource_FullMethodName,
		pb.SecretService_PutSecret_FullMethodName, pb.SecretService_DeleteSecretVersions_FullMethodName:
		return true
	default:
		return false
	}
}
