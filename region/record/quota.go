package record

import "encoding/binary"

// Limit identifies one limit of a tenant's quota. The numbers are stored and never reused.
type Limit uint8

// The limits. Apply enforces the first three for the region, and each node enforces the others.
const (
	LimitEntries Limit = iota
	LimitBytes
	LimitInstances
	LimitRequests
	LimitWatches
	LimitProxies

	// LimitCount is the number of limits.
	LimitCount
)

var limitNames = [LimitCount]string{"entries", "bytes", "instances", "requests", "watches", "proxies"}

// String returns the name of the limit in the API, the CLI and metrics.
func (l Limit) String() string { return limitNames[l] }

// PerNode reports whether each node enforces the limit separately.
func (l Limit) PerNode() bool { return l >= LimitRequests }

// Quota holds the limits of a tenant, indexed by Limit. 0 is no limit.
type Quota [LimitCount]uint64

// Usage holds what a tenant stores, indexed by the limits that Apply enforces.
type Usage [LimitRequests]uint64

// SetQuota changes some limits of a tenant.
type SetQuota struct {
	Tenant string
	// Given has bit l set if limit l changes to Quota[l]. The other limits keep their values.
	Given  uint8
	Quota  Quota
	Writer Writer
	Trace  Trace
}

// Set makes the operation change one limit.
func (s *SetQuota) Set(l Limit, value uint64) {
	s.Given |= 1 << l
	s.Quota[l] = value
}

// QuotaKey returns the key of the setting that mirrors the quota of a tenant for the registry's
// view. Apply writes it together with the tenant's counters, and it exists while a limit is set.
func QuotaKey(tenant string) Key {
	return Key{Shard: ShardSystem, Kind: KindSetting, Scope: ScopeRegion, Name: "access/quota/" + tenant}
}

// AppendQuota appends the value of the setting at QuotaKey.
func AppendQuota(dst []byte, q *Quota) []byte { return appendNumbers(append(dst, rowFormat), q[:]) }

// DecodeQuota reads the value of the setting at QuotaKey.
func DecodeQuota(b []byte) (q Quota, err error) {
	c, err := rowCursor(b, "quota")
	if err != nil {
		return Quota{}, err
	}
	c.numbers(q[:])
	return q, c.endOf("quota", len(b))
}

func appendSetQuota(dst []byte, s *SetQuota) []byte {
	dst = appendNumbers(append(appendString(dst, s.Tenant), s.Given), s.Quota[:])
	return appendOptionalTrace(appendWriter(dst, &s.Writer), &s.Trace)
}

func (c *cursor) setQuota() *SetQuota {
	s := &SetQuota{Tenant: c.string(), Given: c.uint8()}
	c.numbers(s.Quota[:])
	s.Writer, s.Trace = c.writer(), c.optionalTrace()
	return s
}

func appendNumbers(dst []byte, numbers []uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

func (c *cursor) numbers(into []uint64) {
	for i := range into {
		into[i] = c.uint64()
	}
}
