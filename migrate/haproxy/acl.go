package haproxy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// acl is a named or anonymous ACL. It is true if one of its tests is.
type acl struct{ tests []*test }

// test compares a sample with values. It stands for all lines of an ACL that differ only in their values.
type test struct {
	lines  []*line
	sample sample
	// method is the match method, such as `beg`, or "" for the default of the sample.
	method string
	fold   bool
	values []string
	// err says why the test cannot be converted.
	err error
	// terms caches the conversions.
	terms map[variant][]match
}

func (t *test) differs(how string, args ...any) {
	for _, l := range t.lines {
		l.Differs(how, args...)
	}
}

var predefined = map[string]string{
	"FALSE": "always_false", "TRUE": "always_true", "WAIT_END": "wait_end", "HTTP": "req.proto_http", "HTTP_1.0": "req.ver 1.0", "HTTP_1.1": "req.ver 1.1",
	"HTTP_2.0": "req.ver 2.0", "HTTP_3.0": "req.ver 3.0", "HTTP_CONTENT": "hdr_reg(content-length) [1-9]", "HTTP_URL_ABS": "url_reg ^[^/:]*://",
	"HTTP_URL_SLASH": "url_beg /", "HTTP_URL_STAR": "url *", "LOCALHOST": "src 127.0.0.1/8 ::1", "METH_CONNECT": "method CONNECT",
	"METH_DELETE": "method DELETE", "METH_GET": "method GET HEAD", "METH_HEAD": "method HEAD", "METH_OPTIONS": "method OPTIONS", "METH_POST": "method POST",
	"METH_PUT": "method PUT", "METH_TRACE": "method TRACE", "RDP_COOKIE": "req.rdp_cookie_cnt gt 0", "REQ_CONTENT": "req.len gt 0",
}

// aclsOf returns the named ACLs of a section.
func (c *converter) aclsOf(p *proxy) map[string]*acl {
	if p.acls != nil {
		return p.acls
	}
	p.acls, p.ports = map[string]*acl{}, map[string]bool{}
	same := map[string]*test{}
	for _, l := range p.lists["acl"] {
		name, t := l.word(1), c.parseTest(l, l.words[min(2, len(l.words)):])
		if p.acls[name] == nil {
			p.acls[name] = &acl{}
		}
		key := fmt.Sprint(name, " ", t.sample, t.method, t.fold)
		// An operator such as `gt` would also apply to the values of later lines.
		merges := t.err == nil && !slices.ContainsFunc(t.values, isOperator)
		if first := same[key]; first != nil && merges {
			first.lines, first.values = append(first.lines, l), append(first.values, t.values...)
			continue
		}
		if p.acls[name].tests = append(p.acls[name].tests, t); merges {
			same[key] = t
		}
	}
	for _, a := range p.acls {
		p.notePorts(a)
	}
	return p.acls
}

// notePorts records the hosts that an ACL lists with a port, but not without one.
func (p *proxy) notePorts(a *acl) {
	for _, t := range a.tests {
		if t.sample.header() != "host" {
			continue
		}
		listed := &text{exact: t.values}
		for _, value := range t.values {
			if name, _, ok := strings.Cut(value, ":"); ok && !listed.has(name) {
				p.ports[strings.ToLower(name)] = true
			}
		}
	}
}

// namedACL returns the ACL that a rule refers to.
func (c *converter) namedACL(p *proxy, l *line, name string) *acl {
	for ; p != nil; p = p.parent {
		if a := c.aclsOf(p)[name]; a != nil {
			return a
		}
	}
	if words, ok := predefined[name]; ok {
		return &acl{[]*test{c.parseTest(l, strings.Fields(words))}}
	}
	return &acl{[]*test{{lines: []*line{l}, err: fmt.Errorf("the section does not define the ACL %q", name)}}}
}

var (
	methodSuffixes = []string{"beg", "end", "sub", "dir", "dom", "reg", "len"}
	suffixedFetch  = []string{"path", "url", "base", "hdr", "cook", "urlp", "shdr", "ssl_fc_sni"}
)

// parseTest reads a criterion with its flags and values.
func (c *converter) parseTest(l *line, words []string) *test {
	t := &test{lines: []*line{l}, sample: parseSample(wordAt(words, 0))}
	if at := strings.LastIndexByte(t.sample.name, '_'); at > 0 {
		if fetch, method := t.sample.name[:at], t.sample.name[at+1:]; slices.Contains(suffixedFetch, fetch) && slices.Contains(methodSuffixes, method) {
			t.sample.name, t.method = cmp.Or(fetchAliases[fetch], fetch), method
		}
	}
	words = words[min(1, len(words)):]
	for asMap := false; len(words) > 0 && len(words[0]) == 2 && words[0][0] == '-' && t.err == nil; {
		flag, argument := words[0][1], wordAt(words, 1)
		if words = words[1:]; flag == '-' {
			break
		}
		switch flag {
		case 'i':
			if !t.fold && len(t.values) > 0 {
				l.Differs("`-i` also applies to the files before it.")
			}
			t.fold = true
		case 'M':
			asMap = true
		case 'm':
			t.method = argument
		case 'f':
			t.err = c.loadValues(t, argument, asMap)
		case 'n', 'u':
		default:
			t.err = fmt.Errorf("-%c is not a flag of an ACL", flag)
		}
		if strings.IndexByte("mfu", flag) >= 0 {
			words = words[min(1, len(words)):]
		}
	}
	t.values = append(t.values, words...)
	if len(l.unset) > 0 && t.err == nil {
		t.err = unsetError(l.unset[0])
	}
	if t.method == "reg" && t.err == nil {
		t.err = checkExpressions(t.values)
	}
	return t
}

func (c *converter) loadValues(t *test, file string, asMap bool) error {
	if strings.HasPrefix(file, "virt@") || c.changedAtRuntime[file] {
		return fmt.Errorf("%s changes while HAProxy runs; change the routes through the API instead", file)
	}
	entries, err := c.entries(t.lines[0], strings.TrimPrefix(file, "opt@"))
	for _, entry := range entries {
		if asMap {
			entry, _ = mapEntry(entry)
		}
		t.values = append(t.values, entry)
	}
	return err
}

// unsetError is the name of a variable that is not set.
type unsetError string

func (name unsetError) Error() string {
	return fmt.Sprintf("the variable %s is not set; import again with --env %[1]s=VALUE", string(name))
}
