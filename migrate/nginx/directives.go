package nginx

import (
	"strings"
	"sync"

	"supercluster/internal/base/lazy"
	"supercluster/migrate/conversion"
)

// A shape is the number of arguments that a directive takes.
type shape struct{ least, most int }

const many = maxBytes

// converted lists the directives whose verdict depends on their arguments and their place.
var converted = byName(map[shape]string{
	{0, 0}: "http stream internal ip_hash least_conn types empty_gif break",
	{0, 1}: "stub_status server",
	{0, 2}: "random",
	{1, 1}: `include upstream root alias default_type charset client_max_body_size allow deny satisfy auth_basic auth_basic_user_file
		auth_request limit_req_status limit_req_dry_run limit_conn_dry_run mirror gzip gzip_min_length brotli brotli_min_length
		absolute_redirect port_in_redirect server_name_in_redirect merge_slashes underscores_in_headers ignore_invalid_headers
		set_real_ip_from real_ip_header real_ip_recursive ssi autoindex
		proxy_pass proxy_hide_header proxy_read_timeout proxy_intercept_errors proxy_next_upstream_tries proxy_cache proxy_cache_key
		proxy_timeout proxy_protocol proxy_ssl proxy_ssl_verify proxy_ssl_name proxy_ssl_server_name proxy_ssl_trusted_certificate
		proxy_ssl_certificate proxy_ssl_certificate_key proxy_request_buffering
		grpc_pass grpc_hide_header grpc_read_timeout grpc_intercept_errors grpc_next_upstream_tries grpc_ssl_verify grpc_ssl_name
		grpc_ssl_server_name grpc_ssl_trusted_certificate grpc_ssl_certificate grpc_ssl_certificate_key
		ssl ssl_certificate ssl_certificate_key ssl_verify_client ssl_client_certificate ssl_reject_handshake ssl_preread`,
	{1, 2}: "location return expires hash geo proxy_redirect proxy_cookie_path proxy_cookie_domain",
	{2, 2}: "set map proxy_set_header grpc_set_header auth_request_set limit_conn limit_conn_zone",
	{2, 3}: "rewrite add_header",
	{1, many}: `if listen server_name index limit_except limit_req gzip_types brotli_types ssl_protocols valid_referers sticky
		proxy_next_upstream grpc_next_upstream proxy_cache_valid proxy_cache_bypass proxy_no_cache more_set_headers more_clear_headers`,
	{2, many}: "try_files error_page limit_req_zone",
})

// blocks are the converted directives that have a block.
var blocks = byName(map[bool]string{true: "http stream server location if limit_except upstream map geo types"})

// keywords are the directives whose argument NGINX reads in any case, and the converter compares as text.
var keywords = byName(map[bool]string{true: `ssi autoindex merge_slashes satisfy ssl_verify_client ssl_reject_handshake
	proxy_ssl_verify proxy_ssl_server_name grpc_ssl_verify grpc_ssl_server_name`})

// byName turns lists of directive names into a table.
func byName[T comparable](lists map[T]string) func() map[string]T {
	return sync.OnceValue(func() map[string]T {
		table := map[string]T{}
		for value, names := range lists {
			for name := range strings.FieldsSeq(names) {
				table[name] = value
			}
		}
		return table
	})
}

// checkShape rejects a directive that NGINX would reject too, typically because a semicolon is missing.
func checkShape(n, parent *node) error {
	want, known := converted()[n.name]
	wantsBlock := blocks()[n.name]
	if n.name == "server" && (parent.name == "upstream" || parent.name == "main" && !n.isBlock) {
		want, wantsBlock = shape{1, many}, false
	}
	_, fixed := fixedVerdicts()[n.name]
	switch {
	case fixed && n.isBlock && n.name != "events" && !n.holdsData(), known && n.isBlock && !wantsBlock:
		return conversion.Invalid(n.Position, "%q cannot have a block", n.name).WithHint("check for a missing semicolon")
	case !known || parent.within("mail") != nil || parent.within("rtmp") != nil:
		return nil
	case wantsBlock && !n.isBlock:
		return conversion.Invalid(n.Position, "%q must have a block", n.name)
	case len(n.args) < want.least || len(n.args) > want.most:
		return conversion.Invalid(n.Position, "%q has the wrong number of arguments", n.name).WithHint("check for a missing semicolon or an empty environment variable")
	}
	return nil
}

// A fixedVerdict applies to a directive regardless of its arguments.
type fixedVerdict struct {
	verdict conversion.Verdict
	note    string
}

var fixedVerdicts = byName(map[fixedVerdict]string{
	{conversion.NotNeeded, "It configures the NGINX process."}: `user pid daemon master_process worker_processes worker_connections
		worker_rlimit_nofile worker_rlimit_core worker_priority worker_cpu_affinity worker_shutdown_timeout worker_aio_requests
		working_directory events use multi_accept accept_mutex accept_mutex_delay lock_file load_module env pcre_jit thread_pool
		timer_resolution ssl_engine debug_points debug_connection epoll_events quic_bpf`,
	{conversion.NotNeeded, "Envoy manages its own buffers, tables and sockets."}: `sendfile sendfile_max_chunk tcp_nopush tcp_nodelay aio aio_write
		directio directio_alignment read_ahead output_buffers postpone_output send_lowat connection_pool_size request_pool_size
		types_hash_max_size types_hash_bucket_size server_names_hash_max_size server_names_hash_bucket_size map_hash_max_size
		map_hash_bucket_size variables_hash_max_size variables_hash_bucket_size proxy_headers_hash_max_size proxy_headers_hash_bucket_size
		referer_hash_max_size referer_hash_bucket_size open_file_cache open_file_cache_valid open_file_cache_min_uses open_file_cache_errors
		client_body_buffer_size client_body_temp_path client_body_in_file_only client_body_in_single_buffer client_header_buffer_size
		proxy_buffers proxy_buffer_size proxy_busy_buffers_size proxy_max_temp_file_size proxy_temp_file_write_size proxy_temp_path
		proxy_socket_keepalive proxy_send_lowat grpc_buffer_size grpc_socket_keepalive lingering_close lingering_time lingering_timeout
		reset_timedout_connection chunked_transfer_encoding subrequest_output_buffer_size preread_buffer_size ssl_buffer_size zone
		http2_body_preread_size http2_chunk_size http2_max_concurrent_streams http2_max_field_size http2_max_header_size http2_max_requests
		http2_recv_buffer_size http3_max_concurrent_streams http3_stream_buffer_size quic_retry quic_gso quic_host_key slice
		proxy_force_ranges max_ranges mp4_buffer_size mp4_max_buffer_size proxy_ignore_client_abort proxy_half_close
		ssl_dyn_rec_enable http2_pool_size http2_streams_index_size quic_active_connection_id_limit`,
	{conversion.NotNeeded, "The gateway streams responses."}:                               "proxy_buffering",
	{conversion.NotNeeded, "The gateway uses HTTP/1.1 and reuses connections."}:            "proxy_http_version keepalive keepalive_requests keepalive_time keepalive_min_timeout keepalive_disable",
	{conversion.NotNeeded, "Listeners accept HTTP/2. `listen ... quic` enables HTTP/3."}:   "http2 http3",
	{conversion.NotNeeded, "Browsers no longer support it."}:                               "http2_push http2_push_preload http2_max_concurrent_pushes msie_padding msie_refresh gzip_disable",
	{conversion.NotNeeded, "The gateway sends `server: supercluster`, without a version."}: "server_tokens",
	{conversion.NotNeeded, "Envoy writes its own error log."}: `error_log log_not_found log_subrequest rewrite_log open_log_file_cache
		uninitialized_variable_warn limit_req_log_level limit_conn_log_level`,
	{conversion.NotNeeded, "A telemetry policy sets the format of access logs."}: "log_format",
	{conversion.NotNeeded, "Envoy uses the resolver of its host."}:               "resolver_timeout",
	{conversion.NotNeeded, "Envoy manages TLS sessions itself."}: `ssl_session_cache ssl_session_timeout ssl_session_tickets ssl_session_ticket_key
		ssl_dhparam ssl_certificate_cache ssl_early_data proxy_ssl_session_reuse grpc_ssl_session_reuse ssl_trusted_certificate ssl_stapling_verify
		ssl_stapling_responder ssl_stapling_file`,
	{conversion.NotNeeded, "Envoy uses its own compression settings, and always sends `vary`."}: `gzip_vary gzip_comp_level gzip_buffers
		gzip_http_version gzip_proxied gzip_window gzip_hash brotli_comp_level brotli_buffers brotli_window`,
	{conversion.NotNeeded, "Each proxy keeps its cache in memory."}: "proxy_cache_path",
	{conversion.NotNeeded, "It only adjusts another directive."}: `autoindex_exact_size autoindex_localtime autoindex_format charset_types
		source_charset override_charset charset_map recursive_error_pages sub_filter_once sub_filter_types sub_filter_last_modified
		ssi_types ssi_silent_errors ssi_last_modified limit_rate_after addition_types modsecurity_rules modsecurity_rules_file
		js_import js_path auth_delay`,
	{conversion.Different, "The gateway writes access logs only if a telemetry policy configures them."}: "access_log",
	{conversion.Different, "Envoy resolves host names with the resolver of its host."}:                   "resolver",
	{conversion.Different, "The gateway uses its own timeouts for clients."}: `keepalive_timeout client_header_timeout client_body_timeout
		send_timeout http2_idle_timeout http2_recv_timeout ssl_handshake_timeout preread_timeout proxy_protocol_timeout`,
	{conversion.Different, "The gateway waits 2 seconds for a connection, and then retries."}: "proxy_connect_timeout grpc_connect_timeout",
	{conversion.Different, "One idle timeout covers both directions and all attempts."}: `proxy_send_timeout grpc_send_timeout
		proxy_next_upstream_timeout grpc_next_upstream_timeout`,
	{conversion.Different, "The gateway does not start a new UDP session after a number of datagrams."}:     "proxy_requests",
	{conversion.Different, "Envoy keeps a UDP session until its idle timeout." + conversion.SuggestBuiltin}: "proxy_responses",
	{conversion.Different, "The gateway accepts 60 KiB of request headers."}:                                "large_client_header_buffers",
	{conversion.Different, "Envoy uses its own ciphers and curves, with TLS 1.2 and 1.3."}: `ssl_ciphers ssl_prefer_server_ciphers ssl_ecdh_curve
		ssl_conf_command proxy_ssl_ciphers proxy_ssl_protocols proxy_ssl_conf_command grpc_ssl_ciphers grpc_ssl_protocols`,
	{conversion.Different, "The gateway accepts certificate chains of any length."}:     "ssl_verify_depth proxy_ssl_verify_depth grpc_ssl_verify_depth",
	{conversion.Different, "The gateway does not staple OCSP responses."}:               "ssl_stapling",
	{conversion.Different, "The gateway does not look for compressed copies of files."}: "gzip_static brotli_static zstd_static",
	{conversion.Different, "Only `gzip` and `brotli` become `compress`."}: "zstd zstd_comp_level " +
		"zstd_min_length zstd_types zstd_buffers",
	{conversion.Different, "The gateway does not decompress responses."}:               "gunzip gunzip_buffers",
	{conversion.Different, "The gateway decides itself which validators a file gets."}: "etag if_modified_since",
	{conversion.Different, "The gateway passes on all headers except `server`."}:       "proxy_pass_header grpc_pass_header",
	{conversion.Different, "A request over the connection limit receives status 429."}: "limit_conn_status",
	{conversion.Different, "The gateway always sends the request body."}:               "mirror_request_body",
	{conversion.Different, "The cache follows the headers of each response, and never serves stale ones."}: `proxy_cache_use_stale proxy_cache_lock
		proxy_cache_lock_timeout proxy_cache_lock_age proxy_cache_background_update proxy_cache_revalidate proxy_cache_min_uses
		proxy_cache_methods proxy_cache_convert_head proxy_cache_max_range_offset proxy_ignore_headers grpc_ignore_headers`,
	{conversion.Manual, "The gateway does not edit response bodies. Change the service, or use `lua` in a transform policy."}: "sub_filter add_before_body add_after_body",
	{conversion.Manual, "The gateway cannot throttle single connections. Set `bandwidth` in a limit policy for all of them."}: `limit_rate
		proxy_limit_rate proxy_upload_rate proxy_download_rate`,
	{conversion.Manual, "The gateway forwards the method, headers and body of the request. Use `lua` in a transform policy to change them."}: `proxy_method
		proxy_set_body`,
	{conversion.Manual, "Set the cookie's flags in the service, or with `lua` in a transform policy."}: "proxy_cookie_flags",
	{conversion.Manual, "Remove the passphrase from the key."}:                                         "ssl_password_file proxy_ssl_password_file",
	{conversion.Manual, "Divide the requests with the `backends` of a route."}:                         "split_clients",
	{conversion.Manual, "Add `proxy_check` to a resilience policy for the service."}:                   "health_check match check",
})

// An effect is a difference that a directive of fixedVerdicts makes, unless its argument is harmless.
type effect struct{ harmless, note string }

var effects = byName(map[effect]string{
	{"", "The gateway accepts 60 KiB of headers, whatever this size."}:                                             "client_header_buffer_size proxy_buffer_size grpc_buffer_size",
	{"off", "The gateway sends ordinary redirects to all browsers."}:                                               "msie_refresh",
	{"on", "The gateway sends `vary` with every response that it could compress."}:                                 "gzip_vary",
	{"1.0", "The gateway also compresses responses to HTTP/1.0 requests."}:                                         "gzip_http_version",
	{"", "The gateway adds the charset to the default types of NGINX, not to these."}:                              "charset_types",
	{"off", "The gateway streams responses, so a slow client keeps the service busy." + conversion.SuggestBuiltin}: "proxy_buffering",
	{"off", "The gateway cancels a request when its client disconnects."}:                                          "proxy_ignore_client_abort",
	{"off", "The gateway leaves Range requests to the service."}:                                                   "proxy_force_ranges",
	{"0", "The gateway requests whole responses, not slices."}:                                                     "slice",
	{"", "The gateway serves one range of a file, whatever this limit."}:                                           "max_ranges",
	{"on", "The gateway sends responses of unknown length in chunks."}:                                             "chunked_transfer_encoding",
	{"1.1", "The gateway sends HTTP/1.1."}:                                                                         "proxy_http_version",
	{"off", "The gateway does not write request bodies to files."}:                                                 "client_body_in_file_only",
	{"on", "The gateway keeps one direction of a connection open after the other has closed."}:                     "proxy_half_close",
	{"on", "Listeners always accept HTTP/2."}:                                                                      "http2",
	{"", "The gateway accepts 1,000 concurrent requests on a connection."}:                                         "http2_max_concurrent_streams",
	{"", "The gateway limits neither the age of a connection nor the number of its requests."}:                     "keepalive_requests keepalive_time http2_max_requests",
	{"on", "Each proxy issues session tickets, with keys of its own."}:                                             "ssl_session_tickets ssl_session_ticket_key",
	{"on", "The gateway can resume TLS sessions with services."}:                                                   "proxy_ssl_session_reuse grpc_ssl_session_reuse",
	{"off", "The gateway does not accept early data over TCP."}:                                                    "ssl_early_data",
	{"any", "The gateway also compresses responses to requests with a Via header."}:                                "gzip_proxied",
	{"0", "The gateway rejects wrong credentials without a delay. Slow down guessing with a limit policy."}:        "auth_delay",
	{"off", "The gateway does not convert responses to another charset."}:                                          "source_charset override_charset",
	{"off", "The gateway does not replace the errors of an error page."}:                                           "recursive_error_pages",
	{"on", "The gateway always sends the request body."}:                                                           "mirror_request_body",
	{"", "The gateway decides itself which validators a file gets."}:                                               "etag if_modified_since",
})

// obsoleteBrowsers matches the usual ways to name Internet Explorer up to version 6.
var obsoleteBrowsers = lazy.Regexp(`^msie(6| \[[1-5]-6\][^ |]*)$`)

// effectOf returns the difference that a directive with a fixed verdict makes in its place, or "".
func effectOf(n *node) string {
	switch argument := strings.ToLower(strings.Join(n.args, " ")); {
	case n.name == "gzip_disable" && !obsoleteBrowsers().MatchString(argument):
		return "The gateway compresses responses for these clients too."
	case n.name == "ssl_trusted_certificate" && (n.parent.holder("ssl_verify_client") != nil || n.parent.contains(func(o *node) bool { return o.name == "ssl_verify_client" })):
		return "NGINX also accepts the client certificates of these CAs. Add them to `clients.ca` of the listener if clients use them."
	case argument != effects()[n.name].harmless:
		return effects()[n.name].note
	}
	return ""
}

// scriptModules are the prefixes of the directives for applications that the gateway cannot run or call.
var scriptModules = []string{"fastcgi_", "uwsgi_", "scgi_", "memcached_", "passenger_", "lua_"}

var telemetryModules = []string{"otel_", "opentelemetry", "opentracing", "datadog_", "vhost_traffic_status", "status_zone"}

// runsCode reports whether a directive makes NGINX produce responses in a way that the gateway cannot.
func runsCode(n *node) bool {
	switch n.name {
	case "js_content", "perl", "echo", "dav_methods", "image_filter", "xslt_stylesheet", "passenger_enabled":
		return n.arg(0) != "off"
	case "proxy_pass", "grpc_pass":
		return false
	}
	return strings.HasSuffix(n.name, "_pass") || strings.HasPrefix(n.name, "content_by_lua")
}

// restrictions are parts of the names of directives that restrict access and have no equivalent.
var restrictions = []string{
	"auth", "access_by_", "rewrite_by_", "preread_by_", "js_access", "modsecurity", "secrules", "app_protect", "waf", "secure_link",
	"testcookie", "ssl_crl", "ssl_ocsp", "disable_symlinks", "oidc", "jwt", "shib_request", "deny", "acl",
}

// mayRestrict reports whether a directive that is not converted may keep clients out.
func mayRestrict(n *node) bool {
	name := strings.ToLower(n.name)
	for _, part := range restrictions {
		if strings.Contains(name, part) {
			return true
		}
	}
	return false
}
