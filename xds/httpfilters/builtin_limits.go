package httpfilters

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
	"supercluster/xds/ir"
)

// builtinLimits returns the limits for the built-in proxy. They have the same rules and keys as those for Envoy,
// so both engines share the global counters.
func builtinLimits(p ir.Policies) *pb.BuiltinLimits {
	if p.Limit == nil {
		return nil
	}
	out := &pb.BuiltinLimits{Local: builtinRates(p, false), Global: builtinRates(p, true), Status: limitStatus(p), Timeout: countingTime(p.Limit)}
	out.DenyOnError = deniesOnError(p.Limit)
	for _, level := range p.Limit.GetLevels() {
		if level.GetConnections() != nil {
			out.Connections = append(out.Connections, builtinConnectionLimit(p, level))
		}
		out.Uploads = appendBandwidth(out.Uploads, p.Limit, level, level.GetBandwidth().GetUpload())
		out.Downloads = appendBandwidth(out.Downloads, p.Limit, level, level.GetBandwidth().GetDownload())
	}
	return out
}

func builtinRates(p ir.Policies, global bool) (all []*pb.BuiltinRate) {
	for _, r := range ratesIn(p, global) {
		consumer, claims := verifyingLevels(p, r.who)
		out := &pb.BuiltinRate{Rule: r.String(), Cost: r.cost, Delay: r.delay, PlanLevel: consumer}
		for _, word := range r.key {
			switch _, name, _ := strings.Cut(word, ":"); strings.TrimSuffix(word, name) {
			case policy.KeyClient:
				out.Key = append(out.Key, &pb.BuiltinKeyPart{Entry: clientEntry, Source: &pb.BuiltinKeyPart_Client{Client: true}})
			case policy.KeyHeader:
				out.Key = append(out.Key, &pb.BuiltinKeyPart{Entry: word, Source: &pb.BuiltinKeyPart_Header{Header: name}})
			case policy.KeyConsumer:
				out.Key = append(out.Key, &pb.BuiltinKeyPart{Entry: word, Level: consumer, Source: &pb.BuiltinKeyPart_Consumer{Consumer: true}})
			case policy.KeyClaim:
				paths := claimPaths(name)
				for n, part := range claimParts(word, name, r.who) {
					claim := &pb.BuiltinKeyPart_Claim_{Claim: &pb.BuiltinKeyPart_Claim{Path: paths[n]}}
					out.Key = append(out.Key, &pb.BuiltinKeyPart{Entry: part.entry, Level: claims, Source: claim})
				}
			}
		}
		all = append(all, out)
	}
	return all
}

// verifyingLevels returns the positions of the access policies that verify the consumer and the claims of an
// identity. If no policy does, the position is after the last one.
func verifyingLevels(p ir.Policies, who identity) (consumer, claims uint32) {
	levels := p.AccessLevels()
	consumer, claims = uint32(len(levels)), uint32(len(levels))
	var passed identity
	for n, level := range levels {
		if passed = passed.after(level, n); passed.consumer == who.consumer {
			consumer = min(consumer, uint32(n))
		}
		if passed.claims == who.claims {
			claims = min(claims, uint32(n))
		}
	}
	return consumer, claims
}

func builtinConnectionLimit(p ir.Policies, limit *pb.Limit) *pb.BuiltinConnectionLimit {
	c := limit.GetConnections()
	out := &pb.BuiltinConnectionLimit{
		Rule: ruleOf(p.Limit, limit, c.GetMax(), c.GetKey()).String(), ByClient: slices.Contains(c.GetKey(), policy.KeyClient),
		Queue: c.GetQueue(), QueueTimeout: c.GetQueueTimeout(), Status: connectionStatus(p),
	}
	if slices.Contains(c.GetKey(), policy.KeyConsumer) {
		level, _ := verifyingLevels(p, countedBy(p, limit))
		out.ConsumerLevel = proto.Uint32(level)
	}
	return out
}

func appendBandwidth(rules []string, all *pb.LimitLevels, limit *pb.Limit, bytes uint32) []string {
	if bytes == 0 {
		return rules
	}
	r := ruleOf(all, limit, bytes>>10<<10, limit.GetBandwidth().GetKey())
	r.Requests, r.Per = r.Burst, time.Second
	return append(rules, r.String())
}
