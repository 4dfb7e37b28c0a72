package vaultengines

import (
	"cmp"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
	"supercluster/secrets/rotation"
)

// The values of sslmode. sslPrefer, the default, and sslAllow are replaced before a connection is stored.
const (
	sslPrefer, sslAllow        = "prefer", "allow"
	sslDisable, sslRequire     = "disable", "require"
	sslVerifyCA, sslVerifyFull = "verify-ca", "verify-full"
)

var (
	// localParameters would make the client use a file or the environment of the server.
	localParameters = strings.Fields("passfile service servicefile sslcert sslkey sslpassword sslrootcert sslcrl sslcrldir sslkeylogfile " +
		"krbsrvname krbspn gsslib gssdelegation requirepeer")
	// clientParameters are the other parameters of libpq that are not settings of PostgreSQL. Vault does not support them either.
	clientParameters = strings.Fields("hostaddr replication fallback_application_name keepalives keepalives_idle keepalives_interval " +
		"keepalives_count gssencmode channel_binding require_auth requiressl sslcompression sslcertmode sslnegotiation " +
		"ssl_min_protocol_version ssl_max_protocol_version load_balance_hosts min_protocol_version max_protocol_version")
	// preparedParameters keep Vault's driver from using prepared statements, or tune their cache. Sessions only send simple queries,
	// which work wherever any of these values does.
	preparedParameters = map[string]*regexp.Regexp{
		"prefer_simple_protocol":     regexp.MustCompile(`^(?i:true|false|t|f|1|0)$`),
		"statement_cache_mode":       regexp.MustCompile(`^(prepare|describe)$`),
		"statement_cache_capacity":   regexp.MustCompile(`^[0-9]{1,9}$`),
		"description_cache_capacity": regexp.MustCompile(`^[0-9]{1,9}$`),
		"default_query_exec_mode":    regexp.MustCompile(`^(cache_statement|cache_describe|describe_exec|exec|simple_protocol)$`),
	}
)

// apply gives a connection the settings of a connection string.
func (c *Connection) apply(s *connectionString) error {
	c.SSLMode, c.Database, c.Timeout = cmp.Or(s.values["sslmode"], sslPrefer), s.values["dbname"], 0
	if !slices.Contains([]string{sslVerifyFull, sslVerifyCA, sslRequire, sslPrefer, sslAllow, sslDisable}, c.SSLMode) {
		return fault.Field(urlField, "must have the sslmode verify-full, verify-ca, require, prefer, allow or disable")
	}
	session := url.Values{}
	for _, name := range slices.Sorted(maps.Keys(s.values)) {
		if err := c.applyParameter(session, name, s.values[name]); err != nil {
			return err
		}
	}
	addresses, err := s.servers()
	if err != nil {
		return err
	}
	c.Address, c.Fallbacks, c.Parameters = addresses[0], addresses[1:], session.Encode()
	return nil
}

// applyParameter adds a parameter to those of a session, unless it is for the client. As in Vault, PostgreSQL decides
// whether the others exist.
func (c *Connection) applyParameter(session url.Values, name, value string) error {
	switch lower := strings.ToLower(name); {
	case slices.Contains([]string{"host", "port", "dbname", "sslmode", userField, passwordField}, name):
	case name == "sslrootcert" && value == "system" && c.SSLMode == sslVerifyFull: // those are the default
	case slices.Contains(localParameters, lower):
		return fault.Field(urlField, "must not have the parameter %s, which would use a file or the environment of the server", name).
			WithHint("put the certificate of a CA in tls_ca, and the password in password")
	case slices.Contains(clientParameters, lower):
		return fault.Field(urlField, "has the parameter %s, which is not supported", name).WithHint("omit it")
	case preparedParameters[name] != nil:
		if !preparedParameters[name].MatchString(value) {
			return fault.Field(urlField, "has an invalid value in the parameter %s", name)
		}
	case name == rotation.SendServerName && value == "1":
	case name == rotation.SendServerName && value != "0":
		return fault.Field(urlField, "must have 0 or 1 in the parameter %s", name)
	case name == "connect_timeout":
		seconds, err := strconv.ParseUint(value, 10, 31)
		if err != nil {
			return fault.Field(urlField, "must have a number of seconds in connect_timeout")
		}
		if c.Timeout = time.Duration(seconds) * time.Second; seconds == 0 || c.Timeout > secretspec.MaxConnectTimeout {
			c.Timeout = secretspec.MaxConnectTimeout
			c.Warnings = append(c.Warnings, "The connect_timeout is capped at "+c.Timeout.String()+".")
		}
	case lower == "client_encoding":
		if !strings.EqualFold(strings.ReplaceAll(value, "-", ""), "UTF8") {
			return fault.Field(urlField, "must have the client_encoding UTF8, which is that of the statements")
		}
	case name == rotation.SessionAttributes && value == "any":
	case name == rotation.SessionAttributes && value != "read-write" && value != "primary":
		return fault.Field(urlField, "must have the target_session_attrs read-write, primary or any, because a standby is read-only")
	default:
		session.Set(name, value)
	}
	return nil
}

// servers returns at least one address.
func (s *connectionString) servers() ([]string, error) {
	addresses := s.addresses
	if hosts := s.values["host"]; hosts != "" {
		if len(addresses) > 0 {
			return nil, fault.Field(urlField, "has the parameter host in addition to a host")
		}
		for host := range strings.SplitSeq(hosts, ",") {
			if strings.Contains(host, ":") {
				host = "[" + host + "]"
			}
			addresses = append(addresses, host)
		}
	}
	ports := strings.Split(s.values["port"], ",")
	switch {
	case len(addresses) == 0 || len(addresses) > secretspec.MaxPostgresHosts:
		return nil, fault.Field(urlField, "must have 1 to %d hosts", secretspec.MaxPostgresHosts)
	case len(ports) != 1 && len(ports) != len(addresses):
		return nil, fault.Field(urlField, "must have one port, or one for each host")
	}
	for i := range addresses {
		if port := ports[i%len(ports)]; port != "" {
			addresses[i] += ":" + port
		}
		if _, _, ok := secretspec.PostgresAddress(addresses[i]); !ok {
			return nil, fault.Field(urlField, "must have a name or an IP address as each host, with an optional port")
		}
	}
	return addresses, nil
}
