package router

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"uuid"

	"golang.org/x/net/http/httpguts"

	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/variables"
	"supercluster/registry/policy/template"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// The headers in which the proxy describes a client to the backend.
const (
	forwardedFor    = ir.ForwardedFor
	forwardedProto  = "x-forwarded-proto"
	forwardedCert   = "x-forwarded-client-cert"
	externalAddress = "x-envoy-external-address"
	requestID       = envoyconf.RequestID
)

// describeClient finds the address of the client, and replaces the headers that clients must not set.
func (h *handler) describeClient(r *message.Request) {
	remote := r.Conn.Remote
	hops := joinLines(r.Header, forwardedFor)
	scheme := "http"
	if r.Conn.TLS != nil {
		scheme = "https"
	}
	r.Client = remote
	if h.settings.GetTrustedHops() > 0 || h.trusted.Contain(remote.Addr()) {
		if addr := h.statedClient(r, hops); addr.IsValid() {
			r.Client = netip.AddrPortFrom(addr, 0)
		}
		if stated := joinLines(r.Header, forwardedProto); stated != "" {
			scheme = stated
		}
	}
	r.Header = slices.DeleteFunc(r.Header, h.forbids)
	if r.MayHaveTrailers() {
		r.DropTrailers(func(f message.Field) bool { return h.forbids(f) || !httpguts.ValidTrailerHeader(f.Name) })
	}
	peer := variables.IP(remote)
	if hops != "" && peer != "" {
		hops += ","
	}
	if hops += peer; hops != "" {
		r.Header.Add(forwardedFor, hops)
	}
	r.Header.Add(forwardedProto, scheme)
	if r.Client != remote {
		peer = variables.IP(r.Client)
	}
	if peer != "" {
		r.Header.Add(externalAddress, peer)
	}
	r.Header.Add(requestID, newRequestID())
	if state := r.Conn.TLS; state != nil && len(state.PeerCertificates) > 0 && h.verifiesClients(state.ServerName) {
		r.Header.Add(forwardedCert, describeCertificate(state))
	}
}

func (h *handler) verifiesClients(serverName string) bool {
	return h.settings.GetClients() != nil || h.settings.GetClientCas()[strings.ToLower(serverName)] != ""
}

// joinLines returns the values of a header that are not empty, joined with commas.
func joinLines(h message.Header, name string) string {
	value, _ := h.Lookup(name)
	if !strings.Contains(value, ",") {
		return value
	}
	return strings.Join(slices.DeleteFunc(h.Values(name), func(line string) bool { return line == "" }), ",")
}

func (h *handler) forbids(f message.Field) bool {
	switch f.Name {
	case forwardedFor, forwardedProto, forwardedCert, requestID:
		return true
	}
	return strings.HasPrefix(f.Name, "x-envoy-") || strings.HasPrefix(f.Name, template.ScratchHeaderPrefix) || (*h.table.untrusted.Load())[f.Name] ||
		h.settings.GetDropUnderscoreHeaders() && strings.Contains(f.Name, "_")
}

// statedClient returns the address that trusted proxies report, which is not valid if they report none.
func (h *handler) statedClient(r *message.Request, hops string) netip.Addr {
	switch h.clientHeader {
	case ir.NoClientHeader:
		return netip.Addr{}
	case "", forwardedFor:
	default:
		stated, _ := r.Header.Lookup(h.clientHeader)
		return parseAddr(stated)
	}
	const maxHops = 20
	counted := int(h.settings.GetTrustedHops())
	for n := 1; n <= maxHops; n++ {
		at := strings.LastIndexByte(hops, ',')
		addr := parseAddr(hops[at+1:])
		if n == counted || counted == 0 && (at < 0 || !h.trusted.Contain(addr)) {
			return addr
		}
		hops = hops[:max(at, 0)]
	}
	return netip.Addr{}
}

func parseAddr(text string) netip.Addr {
	addr, _ := netip.ParseAddr(strings.TrimSpace(text))
	return addr.Unmap().WithZone("")
}

// newRequestID returns a random UUID. The ID is public, so it does not need the slower generator of uuid.NewV4.
func newRequestID() string {
	var random uuid.UUID
	binary.BigEndian.PutUint64(random[:], rand.Uint64()&^0xf000|0x4000)
	binary.BigEndian.PutUint64(random[8:], rand.Uint64()>>2|1<<63)
	return random.String()
}

// describeCertificate returns the value of forwardedCert in Envoy's format.
func describeCertificate(state *tls.ConnectionState) string {
	leaf := state.PeerCertificates[0]
	text := fmt.Sprintf(`Hash=%x;Subject="%s"`, sha256.Sum256(leaf.Raw), variables.Subject(state))
	for _, uri := range leaf.URIs {
		text += ";URI=" + quoteSeparators(uri.String())
	}
	if len(leaf.URIs) == 0 {
		text += ";URI="
	}
	for _, name := range leaf.DNSNames {
		text += ";DNS=" + quoteSeparators(name)
	}
	return text
}

func quoteSeparators(value string) string {
	if strings.ContainsAny(value, `,;="\`) {
		value = `"` + strings.NewReplacer(`"`, `\"`, `\`, `\\`).Replace(value) + `"`
	}
	return variables.Printable(value)
}
