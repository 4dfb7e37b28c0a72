package kv

import (
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/keyspace"
)

// Parts are the dependencies of the services.
type Parts struct {
	Core *core.Core
	Keys *keyspace.Keys
}

// KeyService serves KVService.
type KeyService struct {
	pb.UnimplementedKVServiceServer
	Parts
}

// LeaseService serves LeaseService.
type LeaseService struct {
	pb.UnimplementedLeaseServiceServer
	Parts
}

// LockService serves LockService.
type LockService struct {
	pb.UnimplementedLockServiceServer
	Parts
}
