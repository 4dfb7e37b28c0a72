//go:build !unix || go1.28

package connections

import "net"

func poolReads(secure, _ net.Conn) net.Conn { return secure }
