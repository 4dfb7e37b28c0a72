package netfilter

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"supercluster/xds/redirect"
)

const (
	register      = unix.NFT_REG_1
	loopbackIndex = 1
	statusDNAT    = 0x20 // IPS_DST_NAT

	// Offsets in packet headers.
	ipv4Destination = 16
	ipv6Destination = 24
	tcpDestination  = 2
	tcpFlags        = 13

	flagSYN = 0x02
	flagACK = 0x10
)

// clause is a rule or a part of one, in the syntax of nft and as expressions for the kernel.
type clause struct {
	text string
	code []expr.Any
}

func newClause(text string, code ...expr.Any) clause { return clause{text, code} }

func join(parts ...clause) (all clause) {
	for _, part := range parts {
		all.text, all.code = strings.TrimSpace(all.text+" "+part.text), append(all.code, part.code...)
	}
	return all
}

// skip returns a rule that leaves the matching packets alone.
func skip(match clause) clause {
	return join(match, newClause("return", &expr.Verdict{Kind: expr.VerdictReturn}))
}

func redirectTo(port uint16) clause {
	return newClause(fmt.Sprint("redirect to :", port),
		&expr.Immediate{Register: register, Data: portBytes(port)}, &expr.Redir{RegisterProtoMin: register, Flags: unix.NF_NAT_RANGE_PROTO_SPECIFIED})
}

func reset() clause {
	return newClause("reject with tcp reset", &expr.Reject{Type: unix.NFT_REJECT_TCP_RST})
}

func user(uid uint32) clause {
	return newClause(fmt.Sprint("meta skuid ", uid), meta(expr.MetaKeySKUID), equal(native(uid)...))
}

func group(gid uint32) clause {
	return newClause(fmt.Sprint("meta skgid ", gid), meta(expr.MetaKeySKGID), equal(native(gid)...))
}

func fromLoopback() clause {
	return newClause(`iif "lo"`, meta(expr.MetaKeyIIF), equal(native(loopbackIndex)...))
}

func translated() clause {
	return newClause("ct status dnat", &expr.Ct{Register: register, Key: expr.CtKeySTATUS}, mask(native(statusDNAT)...), compare(expr.CmpOpNeq, native(0)...))
}

func toThisHost() clause {
	return newClause("fib daddr type local", &expr.Fib{Register: register, FlagDADDR: true, ResultADDRTYPE: true}, equal(native(unix.RTN_LOCAL)...))
}

func toNetwork(network netip.Prefix) clause {
	name, family, offset := "ip", byte(unix.NFPROTO_IPV4), uint32(ipv4Destination)
	if network.Addr().Is6() {
		name, family, offset = "ip6", unix.NFPROTO_IPV6, ipv6Destination
	}
	address := network.Addr().AsSlice()
	c := newClause(fmt.Sprint(name, " daddr ", network), meta(expr.MetaKeyNFPROTO), equal(family),
		&expr.Payload{DestRegister: register, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: uint32(len(address))})
	if !network.IsSingleIP() {
		c.code = append(c.code, mask(net.CIDRMask(network.Bits(), network.Addr().BitLen())...))
	}
	c.code = append(c.code, equal(address...))
	return c
}

func toPorts(ports redirect.PortRange) clause {
	return join(tcpField("dport", tcpDestination, 2), within(ports))
}

// toOriginalPorts matches the destination port before any translation.
func toOriginalPorts(ports redirect.PortRange) clause {
	return join(newClause("meta l4proto tcp ct original proto-dst", meta(expr.MetaKeyL4PROTO), equal(unix.IPPROTO_TCP),
		&expr.Ct{Register: register, Key: expr.CtKeyPROTODST}), within(ports))
}

func within(ports redirect.PortRange) clause {
	first, last := portBytes(ports.First), portBytes(ports.Last)
	test := newClause(ports.String(), equal(first...))
	if ports.First != ports.Last {
		test.code = []expr.Any{compare(expr.CmpOpGte, first...), compare(expr.CmpOpLte, last...)}
	}
	return test
}

// syn matches the first packet of a TCP connection, and notSYN all its other packets.
func syn() clause { return join(handshakeFlags(), newClause("== syn", equal(flagSYN))) }

func notSYN() clause {
	return join(handshakeFlags(), newClause("!= syn", compare(expr.CmpOpNeq, flagSYN)))
}

func handshakeFlags() clause {
	return join(tcpField("flags", tcpFlags, 1), newClause("& (syn | ack)", mask(flagSYN|flagACK)))
}

// tcpField loads a field of the TCP header. Other protocols do not match.
func tcpField(name string, offset, length uint32) clause {
	return newClause("tcp "+name, meta(expr.MetaKeyL4PROTO), equal(unix.IPPROTO_TCP),
		&expr.Payload{DestRegister: register, Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: length})
}

func meta(key expr.MetaKey) expr.Any { return &expr.Meta{Key: key, Register: register} }

func equal(value ...byte) expr.Any { return compare(expr.CmpOpEq, value...) }

func compare(op expr.CmpOp, value ...byte) expr.Any {
	return &expr.Cmp{Op: op, Register: register, Data: value}
}

func mask(bits ...byte) expr.Any {
	return &expr.Bitwise{SourceRegister: register, DestRegister: register, Len: uint32(len(bits)), Mask: bits, Xor: make([]byte, len(bits))}
}

func native(value uint32) []byte { return binary.NativeEndian.AppendUint32(nil, value) }

func portBytes(port uint16) []byte { return binary.BigEndian.AppendUint16(nil, port) }
