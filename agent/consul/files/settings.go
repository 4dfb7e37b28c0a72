package files

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"supercluster/api/consul/wire"
	"supercluster/node/config"
)

// Settings are the settings of a Consul agent that also apply to this one. A zero value is not set.
type Settings struct {
	NodeName, NodeID, Datacenter, DataDir string
	NodeMeta, TaggedAddresses             map[string]string
	// Advertise is advertise_addr. Bind is bind_addr, if that is a specific address. Both can be
	// templates; see Config.Address.
	Advertise, Bind string
	// Client is the default of HTTPAddress and DNSAddress. Each is a list of IP addresses, separated by spaces.
	Client, HTTPAddress, DNSAddress string
	// A negative port disables its listener.
	HTTPPort, DNSPort int
	Domain, AltDomain string
	Recursors         []string
	EnableTruncate    *bool
	// OnlyPassing makes DNS omit the instances that have a warning.
	OnlyPassing bool
	// DefaultToken is for requests without a token, and RegistrationToken for definitions without one.
	DefaultToken, DNSToken, RegistrationToken string
	LeaveOnTerminate                          *bool
	Scripts, LocalScripts                     *bool
	// DiscoveryMaxStale is the default of max_stale for reads of the catalog and of health.
	DiscoveryMaxStale *wire.Duration
}

// ScriptsEnabled reports whether the files turn script checks on.
func (s *Settings) ScriptsEnabled() bool {
	return s.Scripts != nil && *s.Scripts || s.LocalScripts != nil && *s.LocalScripts
}

// unused are the other top-level keys of Consul. Any key that is not here is probably misspelled.
var unused = strings.Fields(`acl_agent_master_token acl_agent_token acl_datacenter acl_default_policy acl_down_policy
	acl_enable_key_list_policy acl_enforce_version_8 acl_master_token acl_replication_token acl_ttl advertise_addr_ipv4
	advertise_addr_ipv6 advertise_addr_wan_ipv4 advertise_addr_wan_ipv6 advertise_reconnect_timeout audit auto_config
	auto_encrypt auto_reload_config autopilot bootstrap bootstrap_expect ca_file ca_path cache cert_file
	check_output_max_size check_update_interval cloud config_entries connect default_intention_policy default_query_time
	disable_anonymous_signature disable_coordinates disable_host_node_id disable_http_unprintable_char_filter
	disable_keyring_file disable_remote_exec disable_update_check discard_check_output dns_config
	enable_acl_replication enable_agent_tls_for_checks enable_central_service_config enable_debug enable_syslog encrypt
	encrypt_verify_incoming encrypt_verify_outgoing experiments gossip_lan gossip_wan http_config key_file license_path
	limits locality log_file log_json log_level log_rotate_bytes log_rotate_duration log_rotate_max_files max_query_time
	non_voting_server partition peering performance pid_file primary_datacenter primary_gateways primary_gateways_interval
	protocol raft_boltdb raft_logstore raft_protocol raft_snapshot_interval raft_snapshot_threshold raft_trailing_logs
	read_replica reconnect_timeout reconnect_timeout_wan rejoin_after_leave reporting retry_interval retry_interval_wan
	retry_join retry_join_wan retry_max retry_max_wan rpc segment segments serf_lan serf_lan_allowed_cidrs serf_wan
	serf_wan_allowed_cidrs server_name server_rejoin_age_max session_ttl_min skip_leave_on_interrupt snapshot_agent
	start_join start_join_wan syslog_facility telemetry tls tls_cipher_suites tls_min_version
	tls_prefer_server_cipher_suites translate_wan_addrs ui ui_config ui_content_path ui_dir unix_sockets
	use_streaming_backend verify_incoming verify_incoming_https verify_incoming_rpc verify_outgoing verify_server_hostname
	xds disable_kv_key_validation raft_prevote_disabled`)

// replacements name what to use instead of a setting.
var replacements = map[string]string{
	"retry_join": "--server", "start_join": "--server", "log_level": "--log-level", "log_json": "--log-format",
	"tls": "--ca, --cert and --key", "ca_file": "--ca", "ca_path": "--ca", "cert_file": "--cert", "key_file": "--key",
	"partition": "--tenant", "acl.tokens.agent": "--token-file", "acl_agent_token": "--token-file",
}

// setting reads one key. The keys of nested settings are joined with dots.
func (r *reader) setting(key, value *yaml.Node) {
	s, name := &r.config.Settings, strings.ToLower(key.Value)
	if to := s.plain(name); to != nil {
		if r.decode(value, name, to); name == "acl_token" || strings.HasPrefix(name, "acl.tokens.") {
			r.token(value, true)
		}
		return
	}
	switch name {
	case "ports", "addresses", "acl", "acl.tokens", "dns_config":
		r.pairs(value, name, func(k, v *yaml.Node) { r.setting(&yaml.Node{Line: k.Line, Value: name + "." + k.Value}, v) })
	case "client_addr":
		r.listeners(value, name, &s.Client)
	case "addresses.http":
		r.listeners(value, name, &s.HTTPAddress)
	case "addresses.dns":
		r.listeners(value, name, &s.DNSAddress)
	case "advertise_addr", "advertise_addr_wan", "bind_addr":
		r.advertise(value, name)
	case "recursors":
		r.recursors(value)
	case "enable_script_checks":
		if r.decode(value, name, &s.Scripts); *s.Scripts {
			r.warn(key, "enable_script_checks allows scripts only in files, never through the API")
		}
	case "server":
		var server bool
		if r.decode(value, name, &server); server {
			r.problem(key, "this is the configuration of a Consul server; use `supercluster server` in its place")
		}
	default:
		r.report(key, name)
	}
}

// plain returns the field of a setting that needs no conversion, or nil.
func (s *Settings) plain(name string) any {
	return map[string]any{
		"node_name": &s.NodeName, "node_id": &s.NodeID, "node_meta": &s.NodeMeta, "tagged_addresses": &s.TaggedAddresses,
		"datacenter": &s.Datacenter, "data_dir": &s.DataDir, "ports.http": &s.HTTPPort, "ports.dns": &s.DNSPort,
		"domain": &s.Domain, "alt_domain": &s.AltDomain, "leave_on_terminate": &s.LeaveOnTerminate,
		"acl_token": &s.DefaultToken, "acl.tokens.default": &s.DefaultToken, "acl.tokens.dns": &s.DNSToken,
		"acl.tokens.config_file_service_registration": &s.RegistrationToken, "enable_local_script_checks": &s.LocalScripts,
		"discovery_max_stale":        &s.DiscoveryMaxStale,
		"dns_config.enable_truncate": &s.EnableTruncate, "dns_config.only_passing": &s.OnlyPassing,
	}[name]
}

func (r *reader) report(key *yaml.Node, name string) {
	section, _, _ := strings.Cut(name, ".")
	switch instead := replacements[name]; {
	case instead != "":
		r.warn(key, "%s has no effect; use %s", name, instead)
	case slices.Contains(unused, name), section != name && slices.Contains([]string{"ports", "addresses", "acl", "dns_config"}, section):
		r.warn(key, "%s has no effect", name)
	default:
		hint := ""
		if near := config.Nearest(name, []string{"service", "services", "check", "checks", "node_name", "node_meta", "data_dir"}); near != "" {
			hint = "; did you mean " + near + "?"
		}
		r.unknown(key, hint)
	}
}
