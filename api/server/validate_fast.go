package server

import (
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/valid"
)

// The messages that are most of a busy server's work are judged by hand. sound says yes only where the rules
// of the proto file do; anything else goes to the validator, which alone words a refusal. A test compares the two
// over random messages, so that a rule added to the proto file is not missed here.

// Limits of the proto files. Those of strings count characters.
const (
	maxLabel       = 63
	maxEntryName   = 512
	maxEntryValue  = 1 << 20
	maxIdempotency = 64
	maxReason      = 1024
	maxSession     = 1024
	maxTag         = 4096
	maxHost        = 253
	maxPort        = 65535
)

// sound reports whether a message surely keeps the rules.
func sound(msg proto.Message) bool {
	switch m := msg.(type) {
	case *pb.GetConfigRequest:
		return atMost(m.Tenant, maxLabel) && atMost(m.Namespace, maxLabel) && m.Name != "" && atMost(m.Name, maxEntryName) && soundRead(m.Read)
	case *pb.LookupRequest:
		return m.Service != "" && len(m.Tag) <= maxTag && soundRead(m.Read) &&
			max(len(m.Tenant), len(m.Namespace), len(m.Service), len(m.Port), len(m.Zone), len(m.Region)) <= maxLabel
	case *pb.RegisterInstanceRequest:
		return soundInstance(m.Instance) && soundOptions(m.Options)
	case *pb.StreamWritesRequest: // it has no rules; package batches applies its limits
		return true
	case *pb.PutConfigRequest:
		return soundConfig(m.Config) && soundOptions(m.Options)
	default:
		return false
	}
}

func soundRead(o *pb.ReadOptions) bool {
	return o == nil || defined(int32(o.Consistency), pb.Consistency_name) && atMost(o.Session, maxSession)
}

// soundInstance and soundCheck leave the less common nested messages to the validator.
func soundInstance(in *pb.Instance) bool {
	return in != nil && in.Consul == nil && in.ConsulNode == nil && valid.Label("", in.Service) == nil &&
		max(len(in.Tenant), len(in.Namespace), len(in.Zone)) <= maxLabel && max(len(in.Id), len(in.Node)) <= 128 &&
		in.Address != "" && len(in.Address) <= maxHost && max(in.Port, in.SidecarPort, in.Weight) <= maxPort && in.BackupOrder <= 15 &&
		len(in.Ports) <= 32 && len(in.Metadata) <= 64 && len(in.Tags) <= 256 && len(in.Checks) <= 16 &&
		!slices.ContainsFunc(in.Tags, func(tag string) bool { return tag == "" || len(tag) > maxTag }) &&
		!slices.ContainsFunc(in.Checks, func(c *pb.Check) bool { return !soundCheck(c) })
}

func soundCheck(c *pb.Check) bool {
	return c != nil && c.Tls == nil && c.Udp == nil && c.Alias == nil && c.Consul == nil && len(c.Headers)+len(c.ExpectStatus) == 0 &&
		(c.Id == "" || valid.Label("", c.Id) == nil) && c.Type != 0 && defined(int32(c.Type), pb.CheckType_name) &&
		max(len(c.Path), len(c.Body), len(c.ExpectBody)) <= 1024 && max(len(c.Host), len(c.Address)) <= maxHost && len(c.Method) <= 32 &&
		c.Port <= maxPort && max(c.Rise, c.Fall) <= 100
}

func soundConfig(c *pb.Config) bool {
	return c != nil && atMost(c.Tenant, maxLabel) && atMost(c.Namespace, maxLabel) && c.Name != "" && atMost(c.Name, maxEntryName) &&
		len(c.Value) <= maxEntryValue && defined(int32(c.Format), pb.Format_name)
}

func soundOptions(o *pb.WriteOptions) bool {
	return o == nil || len(o.RequestId) <= maxIdempotency && len(o.Message) <= maxReason
}

func defined(value int32, names map[int32]string) bool {
	_, ok := names[value]
	return ok
}

// atMost reports whether a string has no more than n characters.
func atMost(s string, n int) bool {
	return len(s) <= n || utf8.RuneCountInString(s) <= n
}
