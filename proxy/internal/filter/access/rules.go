package access

import (
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/message"
	"supercluster/xds/ir"
)

type rule struct {
	*pb.BuiltinAccessRule
	clients []netip.Prefix
}

func compileRules(messages []*pb.BuiltinAccessRule) (all []rule, _ error) {
	for _, m := range messages {
		r := rule{BuiltinAccessRule: m}
		for _, text := range m.GetClients() {
			network, err := netip.ParsePrefix(text)
			if err != nil {
				return nil, err
			}
			r.clients = append(r.clients, network)
		}
		all = append(all, r)
	}
	return all, nil
}

// denies reports whether a deny rule matches. An ambiguous path matches every path.
func (l *level) denies(r *message.Request) bool {
	client, other := l.clientsOf(r)
	unknown := l.GetClient() != pb.BuiltinAccessLevel_CLIENT_UNSPECIFIED && !other.IsValid()
	return slices.ContainsFunc(l.deny, func(x rule) bool {
		return oneOf(x.GetMethods(), r.Method) && (x.hasClient(client) || other != client && x.hasClient(other) || unknown) &&
			(len(x.GetPaths()) == 0 || x.covers(r.Path) || l.isAmbiguous(r.Path))
	})
}

// allows reports whether an allow rule matches. An ambiguous path matches no path.
func (l *level) allows(r *message.Request) bool {
	client, other := l.clientsOf(r)
	return l.allowsFrom(r, client) && (other == client || l.allowsFrom(r, other))
}

func (l *level) allowsFrom(r *message.Request, client netip.Addr) bool {
	consumer, claims := r.Caller(int(l.GetConsumerFrom())), r.Caller(int(l.GetClaimsFrom())).Claims
	return slices.ContainsFunc(l.allow, func(x rule) bool {
		return oneOf(x.GetMethods(), r.Method) && x.hasClient(client) &&
			(len(x.GetPaths()) == 0 || x.covers(r.Path) && !l.isAmbiguous(r.Path)) &&
			oneOf(x.GetConsumers(), consumer.Consumer) && oneOf(x.GetPlans(), consumer.Plan) && x.matchesClaims(claims)
	})
}

// isAmbiguous is a faster form of ir.AmbiguousPath.
func (l *level) isAmbiguous(path string) bool {
	return !l.GetLiteralPaths() && slices.ContainsFunc([]string{"//", ";", "%2f", "%2F", "%5c", "%5C"}, func(s string) bool { return strings.Contains(path, s) })
}

func oneOf(list []string, value string) bool { return len(list) == 0 || slices.Contains(list, value) }

// clientsOf returns the addresses with which a request must pass the rules. They are the same unless a gateway reports the
// second, which is not valid if it reports none.
func (l *level) clientsOf(r *message.Request) (client, other netip.Addr) {
	client = r.Client.Addr().Unmap().WithZone("")
	if l.GetClient() == pb.BuiltinAccessLevel_CLIENT_UNSPECIFIED {
		return client, client
	}
	text, _ := r.Header.Lookup(ir.GatewayClient)
	other, _ = netip.ParseAddr(text)
	other = other.Unmap().WithZone("")
	if l.GetClient() == pb.BuiltinAccessLevel_CLIENT_OF_GATEWAY {
		return other, other
	}
	return client, other
}

func (x rule) hasClient(client netip.Addr) bool {
	return len(x.clients) == 0 || slices.ContainsFunc(x.clients, func(p netip.Prefix) bool { return p.Contains(client) })
}

func (x rule) covers(path string) bool {
	return slices.ContainsFunc(x.GetPaths(), func(parent string) bool {
		rest, ok := strings.CutPrefix(path, parent)
		return ok && (rest == "" || rest[0] == '/')
	})
}

func (x rule) matchesClaims(claims map[string]any) bool {
	for _, c := range x.GetClaims() {
		if !slices.ContainsFunc(c.GetReadings(), func(at *pb.BuiltinAccessRule_Reading) bool { return says(nested(claims, at.GetNames()), c.GetValue()) }) {
			return false
		}
	}
	return true
}

func nested(value any, names []string) any {
	for _, name := range names {
		object, _ := value.(map[string]any)
		value = object[name]
	}
	return value
}

// says reports whether a claim is a text, a list that has it, or the boolean or integer that it spells.
func says(claim any, text string) bool {
	switch claim := claim.(type) {
	case string:
		return claim == text
	case []any:
		return slices.ContainsFunc(claim, func(item any) bool { return item == text })
	case bool:
		return strconv.FormatBool(claim) == text
	case float64:
		n, err := strconv.ParseInt(text, 10, 64)
		return err == nil && float64(n) == claim && math.Abs(claim) < 1<<53 // larger ones have been rounded
	}
	return false
}
