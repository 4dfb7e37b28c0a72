package haproxy

import (
	"cmp"
	"slices"
	"strings"
)

// trustPeers converts a rule that takes the client's address from a header or the PROXY protocol.
func (w *walk) trustPeers(l *line, words []string) {
	at := conditionAt(words)
	x := parseSample(wordAt(words, 1))
	trusts := func(own *listener) bool {
		return own.GetProxyProtocol() || own.GetTrustedHops() > 0 || len(own.GetTrustedNetworks()) > 0
	}
	switch {
	case wordAt(words, 0) == "expect-proxy" && at == len(words):
		for _, own := range w.listeners {
			own.ProxyProtocol = true
		}
	case wordAt(words, 0) != "set-src" || !w.http || x.header() == "" && x.name != "hdr_ip" || len(x.converters) > 0 ||
		len(x.args) > 1 && x.arg(1) != "-1":
		return
	default:
		header, sc := strings.ToLower(x.arg(0)), &scope{walk: w, state: &state{match: everything}, line: l}
		terms := sc.terms(w.parseCondition(w.frontend, l, words[at:]))
		if sc.failure != nil || len(terms) != 1 || slices.ContainsFunc(terms[0].fields, func(f field) bool { return f.key != headerKey+header }) {
			return
		}
		chosen := slices.DeleteFunc(slices.Clone(w.listeners), func(own *listener) bool { return own.bit&terms[0].listeners == 0 })
		if slices.ContainsFunc(chosen, trusts) || !w.mayComeFirst(l, header, terms[0]) {
			return
		}
		for _, own := range chosen {
			if terms[0].clients == nil && header == "x-forwarded-for" {
				own.TrustedHops = 1
			} else if own.TrustedNetworks = networks(cmp.Or(terms[0].clients, allClients)); header != "x-forwarded-for" {
				own.ClientIpHeader = header
			}
		}
		l.Differs("The listener takes the address before all rules. It skips trusted addresses in X-Forwarded-For, and also trusts X-Forwarded-Proto. " +
			"The entry that it appends to X-Forwarded-For is the peer's address.")
	}
	l.Converted()
	w.inListeners[l] = true
}

// mayComeFirst reports whether a listener can apply a `set-src` rule before the rules that precede
// it. It cannot if that would let any client choose the address that one of them tests, or supply a
// header that one of them replaces.
func (w *walk) mayComeFirst(setSource *line, header string, trusted match) bool {
	for _, l := range w.rulesBefore(setSource) {
		if trusted.clients == nil && strings.HasSuffix(l.word(1), "-header") && strings.EqualFold(l.word(2), header) {
			return false
		}
		testsPeer := w.conditionOfLine(l).tests(func(t *test) bool {
			tested, err := parseNetworks(t.values)
			return t.sample.name == "src" && (trusted.clients == nil || err != nil || tested.Overlaps(trusted.clients))
		})
		if testsPeer && trusted.clients == nil {
			return false
		} else if testsPeer {
			l.Manual("Routes test the address that `set-src` at %s takes from the header, not the peer's. To admit only these peers, use `allow_clients` of the listener.",
				setSource.Position)
		}
	}
	return true
}

// rulesBefore returns the rules of the frontend that precede one and that become routes. A stage
// that only accepts and rejects addresses becomes a filter of the listeners, which sees the peer.
func (w *walk) rulesBefore(rule *line) (all []*line) {
	needsRoutes := func(l *line) bool {
		return l.word(2) != "accept" && l.word(2) != "reject" || w.conditionOfLine(l).tests(func(t *test) bool { return t.sample.name != "src" })
	}
	for _, key := range []string{"tcp-request connection", "tcp-request session", "tcp-request content", "http-request"} {
		lines := w.frontend.inherited(key)
		w.spend(10 * len(lines))
		if at := slices.Index(lines, rule); at >= 0 {
			return append(all, lines[:at]...)
		}
		if slices.ContainsFunc(lines, needsRoutes) {
			all = append(all, lines...)
		}
	}
	return all
}

func (w *walk) conditionOfLine(l *line) *condition {
	return w.parseCondition(w.frontend, l, l.words[conditionAt(l.words):])
}
