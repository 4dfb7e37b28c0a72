package haproxy

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"golang.org/x/crypto/bcrypt"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
)

// guard is a condition under which a policy refuses a request: it lacks the password of one of some
// users, or it exceeds a limit.
type guard struct {
	key   string
	login bool
	users []*user
	// fetch and counter describe a limit, and most is the highest value that passes.
	fetch call
	most  int64
	rate  *pb.Rate
	from  []*line
}

// enforced is a guard that a rule has turned into a policy.
type enforced struct {
	*guard
	rule *rule
	used []*line
}

var errGuard = errors.New("a user list or a limit is converted only in a rule that refuses the requests that fail it; write an access or limit policy")

func (g *guard) and(other *guard) (*guard, error) {
	switch {
	case g == nil || other == nil || g.key == other.key:
		return cmp.Or(g, other), nil
	case g.login && other.login:
		return &guard{key: g.key + "+" + other.key, login: true, users: slices.Concat(g.users, other.users)}, nil
	}
	return g, errGuard
}

func (g *guard) fits(r *rule) bool { return r.status >= 400 && (g.login || r.realm == "") }

func (s *state) enforces(g *guard) bool {
	return g != nil && slices.ContainsFunc(s.guards, func(e enforced) bool { return e.key == g.key })
}

// guardTerms converts the tests of passwords, rates and body sizes.
func (w *walk) guardTerms(k criterion) ([]match, bool, error) {
	g := &guard{key: fmt.Sprint(k.sample, k.values), fetch: k.sample.call}
	switch name := k.sample.name; {
	case !w.http:
		return nil, false, nil
	case name == "http_auth" || name == "http_auth_group":
		list := w.sections["userlist "+k.sample.arg(0)]
		if list == nil {
			return nil, true, fmt.Errorf("the userlist %q is not defined; import the directory with all files", k.sample.arg(0))
		}
		for _, u := range usersOf(list) {
			if name == "http_auth" || slices.ContainsFunc(u.groups, func(group string) bool { return slices.Contains(k.values, group) }) {
				g.users = append(g.users, u)
			}
		}
		g.login = true
		w.spend(len(list.users))
	case strings.HasSuffix(name, "_http_req_rate") || name == "req.body_size" || name == "hdr_val" && strings.EqualFold(k.sample.arg(0), "content-length"):
		in, ok := parseIntegers(k.values)
		if !ok || len(in) != 1 || in[0][1] != math.MaxInt64 || in[0][0] < 2 {
			return nil, true, errGuard
		}
		g.most = in[0][0] - 1
	default:
		return nil, false, nil
	}
	return []match{{listeners: everything.listeners, guard: g}}, true, nil
}

func (sc *scope) guardedTerms(g *guard, negated bool) ([]match, error) {
	switch {
	case sc.state.enforces(g):
		return when(g.login != negated), nil
	case g.login != negated:
		return nil, errGuard
	case strings.HasSuffix(g.fetch.name, "_http_req_rate"):
		counter := strings.TrimPrefix(strings.TrimSuffix(g.fetch.name, "_http_req_rate"), "sc")
		t := sc.state.tracked[cmp.Or(counter, g.fetch.arg(0))]
		for _, name := range []string{"0", "1", "2"} {
			if other := sc.state.tracked[name]; counter == "src" && other != nil && other.key == "client" {
				t = other
			}
		}
		if t == nil && counter == "src" {
			t = sc.trackedClients[sc.frontend]
		}
		if t == nil || t.key == "" || t.period == nil {
			return nil, errors.New("the rule does not follow a track-sc of `src` or a header, in a table that stores http_req_rate; write a limit policy")
		}
		counted := *g
		counted.rate, counted.from = &pb.Rate{Requests: uint32(min(g.most, 1e9)), Per: t.period, Key: []string{t.key}}, t.from
		sc.readsClient, g = sc.readsClient || t.key == "client", &counted
	}
	return []match{{listeners: everything.listeners, guard: g}}, nil
}

// tracking is what `track-sc` counts.
type tracking struct {
	key    string
	period *durationpb.Duration
	from   []*line
}

func (c *converter) trackingRule(p *proxy, l *line, action sample, args []string) *rule {
	table, t := p.settings["stick-table"], &tracking{}
	if name := wordAt(args, 2); name != "" {
		table = c.tables[name[strings.LastIndexByte(name, '/')+1:]]
	}
	if x := parseSample(wordAt(args, 0)); len(x.converters) == 0 && x.name == "src" {
		t.key = "client"
	} else if name := x.header(); len(x.converters) == 0 && name != "" && name != "x-forwarded-for" && name != "host" {
		t.key = "header:" + name
	}
	if table != nil {
		_, rest, _ := strings.Cut(strings.Join(table.words, " "), "http_req_rate(")
		if period, ok := parseTime(rest[:strings.IndexByte(rest+")", ')')]); ok {
			t.period, t.from = durationpb.New(period), []*line{table, l}
		}
	}
	if t.period == nil {
		l.NotNeeded("The rules that read the counter have their own verdicts.")
		return nil
	}
	if t.key == "client" && conditionAt(l.words) == len(l.words) {
		c.trackedClients[p] = t
	}
	counter := cmp.Or(strings.TrimPrefix(action.name, "track-sc"), action.arg(0))
	return &rule{continues: true, role: cleansing, do: func(sc *scope) {
		if sc.state.tracked[counter] == nil {
			sc.state.tracked = withEntry(sc.state.tracked, counter, t)
		}
	}}
}

// loginFirst rewrites `allow if USERS` before an unconditional refusal as a refusal of all others.
func loginFirst(rules []*rule) {
	for i := 0; i+1 < len(rules); i++ {
		allow, refuse := rules[i], rules[i+1]
		if c := allow.condition; allow.line.word(1) != "allow" || c == nil || c.unless || refuse.condition != nil || refuse.status < 400 ||
			!slices.ContainsFunc(c.alternatives, func(operands []operand) bool {
				return slices.ContainsFunc(operands, func(o operand) bool { return strings.HasPrefix(o.acl.tests[0].sample.name, "http_auth") })
			}) {
			continue
		}
		others, rest := *refuse, *allow
		others.condition, rest.condition = &condition{allow.condition.proxy, true, allow.condition.alternatives}, nil
		rules[i], rules[i+1] = &others, &rest
	}
}

// user is a user of a `userlist`.
type user struct {
	line   *line
	groups []string
}

func optionValue(words []string, name string) string {
	if at := slices.Index(words, name); at >= 0 {
		return wordAt(words, at+1)
	}
	return ""
}

func usersOf(list *section) []*user {
	if list.users != nil {
		return list.users
	}
	list.head.Converted()
	groups := map[string][]string{}
	for _, l := range list.lines {
		if l.word(0) == "group" {
			l.Converted()
			for name := range strings.SplitSeq(optionValue(l.words, "users"), ",") {
				groups[name] = append(groups[name], l.word(1))
			}
		}
	}
	for _, l := range list.lines {
		if l.word(0) == "user" && len(l.words) > 1 {
			list.users = append(list.users, &user{l, append(strings.Split(optionValue(l.words[2:], "groups"), ","), groups[l.word(1)]...)})
		}
	}
	return list.users
}

// password is the password of a user, as a hash or in clear text.
type password struct {
	text    string
	inClear bool
}

// passwordOf reads a `user` line, whose options come in pairs and in any order.
func passwordOf(l *line) (p password) {
	for i := 2; i < len(l.words); i += 2 {
		if name := l.word(i); name == "password" || name == "insecure-password" {
			p = password{l.word(i + 1), name != "password"}
		}
	}
	return p
}

// maxHashed bounds the passwords in clear text, since hashing them is slow by design.
const maxHashed = 100

// consumerOf returns the name of a user's consumer, or "" if there is none.
func (c *converter) consumerOf(u *user) string {
	l := u.line
	if known, ok := c.consumers[l.word(1)]; ok {
		if passwordOf(known.line) != passwordOf(l) {
			l.Manual("User names are unique in a namespace, and %s has this one with another password. Rename the user.", known.line.Position)
			return ""
		}
		l.Converted()
		return known.name
	}
	out := &pb.Consumer{Name: c.result.Name("consumer", l.word(1)), Username: l.word(1)}
	given := passwordOf(l)
	if out.PasswordHash = given.text; given.inClear {
		if out.PasswordHash = ""; len(c.consumers) < maxHashed && len(l.unset) == 0 {
			hash, _ := bcrypt.GenerateFromPassword([]byte(given.text), bcrypt.DefaultCost) // empty for a password that is too long
			out.PasswordHash = string(hash)
		}
	}
	if l.Converted(); conversion.IsLocked(out.GetPasswordHash()) {
		out.PasswordHash = "" // the document removes the password of an earlier import
	} else if out.GetPasswordHash() == "" || conversion.Check(out) != nil {
		out.PasswordHash = ""
		l.Manual("The password cannot be converted to bcrypt. Set it with `supercluster consumer password %s`; until then the user is refused.%s",
			out.GetName(), c.result.ConsumerCaveat())
	}
	name := out.GetName()
	if !c.add(out, l) {
		name = ""
	}
	c.consumers[l.word(1)] = consumer{l, name}
	return name
}

type consumer struct {
	line *line
	name string
}

// addGuards gives a route the policies for its guards.
func (w *walk) addGuards(r *route, guards []enforced) {
	var access *pb.Access
	var allowed []string
	limit := &pb.Limit{}
	for _, g := range guards {
		l, from := g.rule.line, slices.Concat(g.from, g.used, []*line{g.rule.line})
		switch {
		case g.login:
			l.Differs("%sA request without a password receives 401, the password of a user who is not allowed 403, "+
				"and the service receives verified-consumer instead of Authorization.", w.result.ByEngine("`supercluster auth` must be running. ", ""))
			w.result.Default("Passwords are checked with bcrypt, which is slower than HAProxy's comparison of clear text.")
			var names []string
			for _, u := range g.users {
				if name := w.consumerOf(u); name != "" && (access == nil || slices.Contains(allowed, name)) {
					names = append(names, name)
				}
			}
			w.spend(len(g.users) * (1 + len(allowed)/16))
			access, allowed = &pb.Access{Basic: &pb.BasicAuth{Realm: g.rule.realm}, LiteralPaths: true}, distinct(names)
			r.set(accessPart, access, from)
		case g.rate != nil:
			l.Differs("The limit is a token bucket in each proxy, and the requests that it refuses do not count. Responses have x-ratelimit headers, and refusals retry-after.")
			r.limits = append(r.limits, l)
			for _, source := range g.from {
				source.Converted()
			}
			if limit.Rates = append(limit.Rates, g.rate); g.rule.status != 429 {
				limit.Status = g.rule.status
			}
			r.set(limitPart, limit, from)
		default:
			l.Differs("A larger body receives status 413, also if it is sent in chunks.")
			if earlier, _ := r.parts[bodyPart].message.(*pb.Transform); earlier == nil || earlier.GetMaxBodySize() > uint64(g.most) {
				r.set(bodyPart, &pb.Transform{MaxBodySize: new(uint64(g.most))}, from)
			}
		}
	}
	for names := range slices.Chunk(allowed, 64) {
		access.Allow = append(access.Allow, &pb.AccessRule{Consumers: names})
	}
	// The route keeps its name, so that it replaces that of an earlier import, which had users.
	if access != nil && len(allowed) == 0 {
		access.Allow = []*pb.AccessRule{{Clients: []string{"0.0.0.0/32"}}} // no client has this address
	}
}
