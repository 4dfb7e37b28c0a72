// Package dns answers DNS queries for the services of a region.
//
// It owns the names, the wire format and the limits of the DNS listener. Package registry/plan decides which endpoints a
// response contains, from the registry view at that time. The server is authoritative only: it queries no other server and
// does not read the machine's resolver settings.
//
// These names exist below the domain (sc.internal) and below each alias. Case does not matter:
//
//	[<tag>.]<service>.service[.<namespace>.ns][.<region>]        A, AAAA, SRV, TXT
//	_<service>._tcp[.service][.<namespace>.ns][.<region>]        the same, in the form of RFC 2782
//	_<service>._<tag>[.service][.<namespace>.ns][.<region>]      only instances with the tag
//	_<port>._tcp.<service>.service[.<namespace>.ns][.<region>]   a named port
//	<8 or 32 hex digits>.addr                                    A or AAAA: the address in hexadecimal
//	ns                                                           A, AAAA: this server, as named by NS and SOA
//
// `_udp` works like `_tcp`. In the first form a tag may contain dots. The names of services are in
// Config.Tenant, unless `.<tenant>.tenant` before the region selects one of Config.Tenants.
//
// A name without a region returns the endpoints of the plan: A and AAAA its first tier, SRV all tiers with their
// priorities. A name with a region (its name, an alias or its id) returns only the endpoints in that region. The region
// `global` returns all healthy endpoints, those in the nearest region first. It omits frozen and unreachable regions
// while others can serve. An unknown region is NXDOMAIN.
//
// If another region cannot be reached, the response has its imported data. To clients with EDNS, two kinds of responses are
// marked as stale (RFC 8914): those with imported data that is old according to Config.Ages, and those with unhealthy
// endpoints, which are returned if no endpoint is healthy. SRV priorities and the order of A and AAAA records follow the
// plan. The TTL is short if the response may change soon.
//
// The target of an SRV record is a name under addr. It resolves whatever characters the id of the instance has, and
// instances with the same address share it. TXT records contain the metadata of the service definition and of the instances
// as key=value, and the tags of the instances as tag=value, without repetitions. Texts over 200 bytes are left out, so that
// each record fits into the smallest message.
//
// A service's name exists while the service does, and a name with a tag while an instance has the tag. Both exist in every
// known region: if there are no endpoints, the response is NODATA, not NXDOMAIN. A name that only has other names below it,
// such as `_<tag>.service`, exists too (RFC 8020). `global`, `ns` and `service` are reserved and cannot name a namespace.
// These words and `addr` cannot name a region.
//
// An instance with a host name is the target of its SRV record. A and AAAA queries return one such name as a CNAME record if
// the first tier has no IP address. An instance without a port has no SRV record.
//
// With Config.Consul, Consul's names exist below Config.ConsulDomain. This package parses them and makes their records, and a
// Catalog provides the data. If that domain also has the names above, they have precedence.
//
//	[<tag>.]<service>.service[.<place>]       A, AAAA, CNAME, SRV; also as _<service>._<tag or tcp>[.service]
//	<service>.connect[.<place>]               likewise
//	<query>.query[.<place>]                   likewise; also as _<query>._tcp.query
//	<node>.node[.<place>]                     A, AAAA, CNAME, TXT
//	<hex digits>.addr[.<place>]               A or AAAA
//	<address>.in-addr.arpa, .ip6.arpa         PTR
//
// A place is a region, or any of <namespace>.ns, <tenant>.ap and <region>.dc. These names do not follow the plan: they have
// the instances of one region that are not critical, and are NXDOMAIN if there are none.
//
// Invariants:
//
//	I1 a truncated response contains some of the records, unless not even one fits; it has TC set,
//	   unless it is a list of addresses below Consul's domain
//	I2 no packet can make this package panic, recurse, or use memory beyond its limits
//	I3 queries for other domains, for zone transfers, and of type ANY for native names are refused; nothing is forwarded
//	I4 the response is SERVFAIL only before the first view, for Consul's names before SetCatalog, and as Config.Incomplete
//	   and Result.Unavailable describe
//	I5 a cached record set is used only while the service (or what Result.Current checks), the order of regions and the
//	   region in the name are unchanged
//	I6 an unreachable region makes a response an error or empty only if the name specifies it; see plan.Abandoned
//	I7 a UDP response to a source outside Config.Trusted is at most three times as large as the query
//
// All functions are safe for concurrent use. Run may be called once.
package dns
