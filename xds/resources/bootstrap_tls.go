package resources

import "slices"

// ProxyALPN is a protocol that proxies offer and servers never select. It lets a server tell a proxy from an API client
// before the expensive part of a TLS handshake.
const ProxyALPN = "supercluster-proxy"

// upstreamTLS returns the configuration of TLS to the servers. Their certificate must be valid for one of the
// listed hosts.
func upstreamTLS(addresses []address, tls *TLS) object {
	var names []any
	var seen []string
	for _, a := range addresses {
		if slices.Contains(seen, a.host) {
			continue
		}
		seen = append(seen, a.host)
		kind := "DNS"
		if a.ip() {
			kind = "IP_ADDRESS"
		}
		names = append(names, object{"san_type": kind, "matcher": object{"exact": a.host}})
	}
	context := object{
		"@type": "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext",
		"common_tls_context": object{
			"alpn_protocols": []any{"h2", ProxyALPN},
			// The servers accept only TLS 1.3. As a client, Envoy offers at most 1.2 by default.
			"tls_params": object{"tls_maximum_protocol_version": "TLSv1_3"},
			"validation_context": object{
				"trusted_ca":                    object{"filename": tls.CA},
				"match_typed_subject_alt_names": names,
			},
		},
	}
	if tls.Cert != "" {
		context["common_tls_context"].(object)["tls_certificates"] = []any{object{
			"certificate_chain": object{"filename": tls.Cert},
			"private_key":       object{"filename": tls.Key},
		}}
	}
	if len(seen) == 1 && !addresses[0].ip() {
		context["sni"] = seen[0]
	}
	return object{"name": "envoy.transport_sockets.tls", "typed_config": context}
}
