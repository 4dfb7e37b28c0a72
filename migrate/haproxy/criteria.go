package haproxy

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"supercluster/registry/policy"
)

// variant is what the conversion of a test depends on, besides the test.
type variant struct {
	frontend *proxy
	sample   string
	// strict is set if a parameter must be found wherever it is in the query.
	strict bool
	// guards is set if the rule decides who has access, and admits if a match lets the request pass.
	guards, admits bool
}

func when(condition bool) []match {
	if condition {
		return []match{everything}
	}
	return nil
}

func onListeners(mask uint64) []match { return []match{{listeners: mask}} }

// criterion is a test whose variable has been replaced with the sample in it.
type criterion struct {
	*test
	sample   sample
	method   string
	fold     bool
	values   []string
	portless bool
	use      variant
}

// criterionOf applies the converters of a sample to the values of its test.
func (w *walk) criterionOf(t *test, x sample, use variant) (criterion, error) {
	k := criterion{test: t, sample: x, method: t.method, fold: t.fold, values: t.values, use: use}
	for i, c := range slices.Backward(x.converters) {
		switch method, isMap := mapMethod(c.name); {
		case isMap && i == len(x.converters)-1:
			if err := w.throughMap(&k, c, method); err != nil {
				return k, err
			}
		case c.name == "lower" || c.name == "upper":
			if change := map[string]func(string) string{"lower": strings.ToLower, "upper": strings.ToUpper}[c.name]; !k.fold && k.method != "reg" {
				k.values = slices.DeleteFunc(slices.Clone(k.values), func(value string) bool { return change(value) != value })
			}
			k.fold = true
		case c.dropsPort() && x.header() == "host":
			k.portless = true
		default:
			return k, fmt.Errorf("routes have no equivalent of the converter %s", c.name)
		}
	}
	return k, nil
}

// termsOf converts a criterion into alternatives, for a request that no rule has changed.
func (w *walk) termsOf(k criterion, p *proxy) ([]match, error) {
	for _, convert := range []func(criterion) ([]match, bool, error){w.connectionTerms, w.serverNameTerms, w.guardTerms} {
		if terms, known, err := convert(k); known {
			return terms, err
		}
	}
	unknown := fmt.Errorf("routes cannot match %s", k.sample.name)
	if !w.http {
		return nil, fmt.Errorf("a TCP listener cannot match %s; use `mode http` and import again", k.sample.name)
	}
	name := strings.ToLower(k.sample.arg(0))
	if slices.Contains([]string{"hdr", "fhdr", "hdr_cnt"}, k.sample.name) && replacedHeader(name) {
		if k.use.guards || k.method != "found" && k.sample.name != "hdr_cnt" {
			return nil, fmt.Errorf("the gateway replaces or removes %s before it matches routes; test another header", name)
		}
		k.differs("The test sees %s after the gateway has replaced or removed it.", name)
	}
	switch k.sample.name {
	case "method":
		if k.method != "" && k.method != "str" {
			return nil, unknown
		}
		return k.field(methodKey, wholeValue, false, strings.Fields(strings.ToUpper(strings.Join(k.values, " "))))
	case "path":
		return k.pathTerms(k.method, k.values)
	case "url", "capture.req.uri":
		if k.method == "beg" && !strings.Contains(strings.Join(k.values, ""), "?") {
			return k.pathTerms(k.method, k.values)
		}
		k.differs(noteRawPaths)
		return k.escapedField(uriKey, k.values)
	case "base":
		return k.baseTerms()
	case "query":
		return k.field(uriKey, form{before: `[^?]*\?`, any: "(?:.*)", separators: wholeValue.separators}, k.fold, k.values)
	case "urlp":
		if k.use.strict || name == "" {
			return k.field(uriKey, parameterValue(k.sample.arg(0)), k.fold, k.values)
		}
		k.differs("Only the first value of the parameter is compared, as the client encoded it, and only `&` separates parameters.")
		return k.field(queryKey+k.sample.arg(0), wholeValue, k.fold, k.values)
	case "cook":
		return k.field(headerKey+"cookie", k.list(cookieValue(k.sample.arg(0))), k.fold, k.values)
	case "hdr_cnt", "cook_cnt":
		return k.countTerms()
	case "hdr", "fhdr":
		return k.headerTerms(name, p)
	}
	return nil, unknown
}

// replacedHeader reports whether routes never see the value that a client sent in a header.
func replacedHeader(name string) bool {
	return name == "x-request-id" || name == "x-forwarded-client-cert" || strings.HasPrefix(name, "x-envoy-") ||
		slices.Contains(policy.IdentityHeaders(), strings.ReplaceAll(name, "_", "-"))
}

// list returns the form for a test of a list. Routes see the lines of a header joined, so an open
// quote in one line would hide the next. Quotes therefore count only where they keep a request out.
func (k criterion) list(f form) form {
	if k.use.admits && !strings.Contains(strings.Join(k.values, ""), `"`) {
		return f.outsideQuotes()
	}
	return f
}

func (k criterion) field(key string, f form, fold bool, values []string) ([]match, error) {
	t, err := f.textOf(k.method, fold, values)
	if err != nil || t.size() == 0 {
		return nil, err
	}
	if k.method == "reg" && f.before != "" {
		k.differs("The expression is not confined to one value: it can match across the separators in a header or a query.")
	}
	return []match{matching(key, t, false)}, nil
}

const noteRawPaths = "The gateway resolves `.` and `..` and decodes needless escapes first, so /%%61pi and /z/../api count as /api."

func (k criterion) pathTerms(method string, values []string) ([]match, error) {
	if method == "found" || method == "beg" && slices.Contains(values, "/") {
		return when(true), nil
	}
	if k.method = method; method == "" || method == "str" || method == "beg" {
		values = slices.DeleteFunc(slices.Clone(values), func(value string) bool { return !strings.HasPrefix(value, "/") || strings.Contains(value, "?") })
	}
	k.differs(noteRawPaths)
	return k.escapedField(pathKey, values)
}

var errOneValue = errors.New("routes cannot select one value of a header")

func (k criterion) headerTerms(name string, p *proxy) ([]match, error) {
	switch name {
	case "":
		return nil, errors.New("a route matches only headers that it names")
	case "host":
		return k.hostTerms(p)
	case "x-forwarded-for":
		return nil, errors.New("the gateway appends to X-Forwarded-For before it matches routes; set `trusted_networks` on the listener and match `clients`")
	case "x-forwarded-proto":
		return k.field(headerKey+name, wholeValue, k.fold, k.values)
	}
	if occurrence := k.sample.arg(1); occurrence != "" && occurrence != "1" && occurrence != "-1" {
		return nil, errOneValue
	}
	if k.sample.name == "fhdr" || k.method == "found" {
		return k.field(headerKey+name, wholeValue, k.fold, k.values)
	}
	if len(k.sample.args) > 1 {
		return nil, errOneValue
	}
	values := k.values
	if k.method != "reg" { // HAProxy splits the header at commas
		values = slices.DeleteFunc(slices.Clone(values), func(value string) bool { return strings.Contains(value, ",") })
	}
	return k.field(headerKey+name, k.list(listItem), k.fold, values)
}

func (k criterion) hostTerms(p *proxy) ([]match, error) {
	exact := k.method == "" || k.method == "str"
	names := make([]string, 0, len(k.values))
	listed := &text{exact: k.values}
	for _, value := range k.values {
		name, _, hasPort := strings.Cut(strings.ReplaceAll(value, "(?:", "("), ":")
		if !k.portless && (hasPort && (k.method == "reg" || !listed.has(name)) || exact && p.ports[strings.ToLower(name)]) {
			return k.field(authorityKey, wholeValue, k.fold, k.values)
		}
		if !hasPort {
			names = append(names, value)
		}
	}
	if !k.portless && (exact || k.method == "end" || k.method == "reg") {
		k.differs("The gateway ignores the port in the Host header, so the condition also matches the host with any port.")
	}
	if !k.fold && k.method != "found" {
		k.differs("The gateway ignores the case of the Host header.")
	}
	return k.hostField(names)
}

// hostField matches the host name, which the gateway converts to lower case.
func (k criterion) hostField(names []string) ([]match, error) {
	if k.method == "found" {
		return when(true), nil
	}
	if k.method == "reg" {
		return k.field(hostKey, hostName, slices.ContainsFunc(names, func(name string) bool { return strings.ToLower(name) != name }), names)
	}
	lower := make([]string, len(names))
	for i, name := range names {
		lower[i] = strings.ToLower(name)
	}
	return k.field(hostKey, hostName, false, lower)
}

// baseTerms converts a test of the host and the path together.
func (k criterion) baseTerms() (terms []match, err error) {
	if k.method != "" && k.method != "str" && k.method != "beg" {
		return nil, errors.New("routes match the host and the path separately; split the test into hdr(host) and path")
	}
	k.differs("The gateway ignores the port and the case of the Host header.")
	for _, value := range k.values {
		host, path, hasPath := strings.Cut(value, "/")
		host, _, _ = strings.Cut(strings.ToLower(host), ":")
		if !hasPath {
			if k.method == "beg" {
				terms = append(terms, matching(hostKey, &text{prefixes: []string{host}}, false))
			}
			continue
		}
		paths, _ := k.pathTerms(k.method, []string{"/" + path}) // these methods never fail
		for _, m := range paths {
			terms = append(terms, m.with(field{key: hostKey, is: &text{exact: []string{host}}}))
		}
	}
	return terms, nil
}

// countTerms converts a count that only asks whether a header or a cookie is present.
func (k criterion) countTerms() ([]match, error) {
	in, ok := parseIntegers(k.values)
	name, f := strings.ToLower(k.sample.arg(0)), wholeValue
	if k.sample.name == "cook_cnt" {
		name, f = "cookie", k.list(cookieValue(k.sample.arg(0)))
	}
	switch {
	case ok && name == "host": // the gateway rejects other counts
		return when(in.has(1)), nil
	case ok && name == "content-length" && in.has(0) == in.has(1): // both proxies reject or merge repeated values
		return when(in.has(0)), nil
	case !ok || !in.uniformFrom(1) || name == "" || name == "x-forwarded-for":
		return nil, errors.New("routes cannot count the values of a header")
	case in.has(0) == in.has(1):
		return when(in.has(0)), nil
	}
	return []match{matching(headerKey+name, &text{patterns: []string{f.before + ".*"}}, in.has(0))}, nil
}

// connectionTerms converts the tests of constants and of the connection.
func (w *walk) connectionTerms(k criterion) (terms []match, known bool, err error) {
	switch name := k.sample.name; name {
	case "always_true", "always_false", "wait_end":
		return when(name != "always_false"), true, nil
	case "req.proto_http":
		return when(true), w.http, nil
	case "str", "int", "bool", "env", "fe_name":
		value := k.sample.arg(0)
		if name == "fe_name" {
			value = w.frontend.name
		} else if name == "env" {
			if value, known = w.env(value); !known {
				return nil, true, unsetError(k.sample.arg(0))
			}
		}
		accepted, err := k.accepts(value)
		return when(accepted), true, err
	case "src":
		set, err := parseNetworks(k.values)
		return []match{{listeners: everything.listeners, clients: set}}, k.method == "" || k.method == "ip", err
	case "ssl_fc", "dst_port", "dst", "so_name":
		var mask uint64
		for _, l := range w.listeners {
			accepted, err := k.acceptsListener(l)
			if err != nil {
				return nil, true, err
			}
			if accepted {
				mask |= l.bit
			}
		}
		return onListeners(mask), true, nil
	}
	return nil, false, nil
}

func (k criterion) acceptsListener(l *listener) (bool, error) {
	switch k.sample.name {
	case "ssl_fc":
		return k.accepts(map[bool]string{true: "1", false: "0"}[l.secure])
	case "dst_port":
		return k.accepts(fmt.Sprint(l.GetPort()))
	case "so_name":
		return k.accepts(l.label)
	}
	set, err := parseNetworks(k.values)
	if err == nil && (!l.ip.IsValid() || l.ip.IsUnspecified()) {
		err = errors.New("routes cannot match the local address; bind each address separately and import again")
	}
	return set.Contains(l.ip), err
}

// accepts evaluates the test for a constant.
func (k criterion) accepts(value string) (bool, error) {
	numeric := k.sample.name != "str" && k.sample.name != "env" && k.sample.name != "so_name" && k.sample.name != "fe_name"
	if value == "true" && numeric {
		value = "1"
	} else if value == "false" && numeric {
		value = "0"
	}
	switch {
	case k.method == "bool" || k.method == "" && numeric && len(k.values) == 0:
		return value != "0" && value != "", nil
	case k.method == "int" || k.method == "" && numeric:
		in, ok := parseIntegers(k.values)
		own, isNumber := parseIntegers([]string{value})
		if !ok {
			return false, errors.New("the values are not numbers")
		}
		return isNumber && len(own) == 1 && in.has(own[0][0]), nil
	}
	t, err := wholeValue.textOf(k.method, k.fold, k.values)
	return err == nil && t.has(value), err
}
