// Package convert translates between the types of Consul's API and the instances and checks of the registry.
//
// A value is stored once: in a native field if that can hold it, and otherwise in the instance's Consul
// form. Defaults are not stored. Results share maps and slices with their arguments, so neither may be
// changed afterwards. All functions are safe for concurrent use.
package convert

import (
	"encoding/json"
	"net/netip"
	"strings"

	"supercluster/registry"
	"supercluster/registry/valid"
)

// NoAddress is the native address of a service or node whose address is neither an IP address nor a host
// name. Such a service has no native port either, so proxies do not receive it.
const NoAddress = "unroutable.invalid"

// nativeAddress returns an address as the registry stores it.
func nativeAddress(written string) string {
	if _, err := netip.ParseAddr(strings.Trim(written, "[]")); err == nil {
		addr, err := valid.Address("", strings.Trim(written, "[]"))
		if err != nil {
			return NoAddress
		}
		return addr.String()
	}
	host := valid.CanonicalHost(written)
	if !valid.IsHostName(host) || strings.Trim(host[strings.LastIndexByte(host, '.')+1:], "0123456789") == "" {
		return NoAddress
	}
	return host
}

// DNSAddress returns an IP address or a host name in the form for DNS records, and any other address as an empty string.
func DNSAddress(written string) string {
	bare := strings.Trim(written, "[]")
	if bare == "" {
		return ""
	}
	if _, err := netip.ParseAddr(bare); err == nil {
		return bare
	}
	if nativeAddress(written) == NoAddress {
		return ""
	}
	return written
}

// unless returns value, or an empty string if it equals the default.
func unless(value, fallback string) string {
	if value == fallback {
		return ""
	}
	return value
}

// encode returns the stored form of the fields that have no native place.
func encode(fields any) string {
	data, err := json.Marshal(fields)
	if err != nil { // the values were decoded from JSON
		return ""
	}
	return unless(string(data), "{}")
}

// decode reads stored fields. The native API accepts any text for them, so invalid JSON counts as empty.
func decode[T any](stored string) (fields T) {
	if stored != "" && json.Unmarshal([]byte(stored), &fields) != nil {
		return *new(T)
	}
	return fields
}

// tenancy returns the partition and namespace of a response. Like Consul without namespaces, it omits the defaults.
func tenancy(in *registry.InstanceView) (partition, namespace string) {
	return unless(in.Key.Service.Tenant, "default"), unless(in.Key.Service.Namespace, "default")
}
