//go:build !linux || race

package connections

import "net"

func writeDirectly(c net.Conn) net.Conn { return c }
