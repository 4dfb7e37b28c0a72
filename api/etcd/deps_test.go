package etcd

import (
	_ "go.etcd.io/bbolt"
	_ "go.etcd.io/etcd/api/v3/etcdserverpb/gw"
	_ "go.etcd.io/etcd/client/v3/concurrency"
	_ "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb/gw"
	_ "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb/gw"
)
