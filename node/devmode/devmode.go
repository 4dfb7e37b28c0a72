// Package devmode has what the regions of `supercluster dev` share with that command and with tests, so that package node
// does not have to export it. It has no state, and its functions are safe for concurrent use.
package devmode

import (
	"net"
	"strconv"

	"supercluster/node/config"
)

const (
	// MaxRegions bounds `dev --regions`: region n takes the default ports + 10 x (n-1).
	MaxRegions = 9
	// VaultAddress is the default address of the Vault API.
	VaultAddress = "127.0.0.1:8200"
	// EtcdAddress is the default address of the etcd API.
	EtcdAddress = "127.0.0.1:2379"
	// ErrorKindHeader carries the kind of a control's error, so that the command exits as any other does.
	ErrorKindHeader = "Supercluster-Error-Kind"
)

// CLI returns the start of a client command for a region.
func CLI(c config.Server) string {
	if c.Listen.GRPC == config.Default().Listen.GRPC {
		return "supercluster"
	}
	return "supercluster --server " + c.Listen.GRPC
}

// Port returns the port of a valid address.
func Port(addr string) int {
	_, port, _ := net.SplitHostPort(addr)
	n, _ := strconv.Atoi(port) // the address was checked
	return n
}
