package otelenv

import (
	"crypto/tls"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"
)

const prefix = "OTEL_EXPORTER_OTLP_"

// The default time limits of one export: that of the specification, and that for otlp.endpoint.
const (
	defaultTimeout = 10 * time.Second
	keyTimeout     = 2 * time.Second
)

// Exporter describes where and how one signal is sent.
type Exporter struct {
	// Signal is "traces", "metrics" or "logs".
	Signal string
	// GRPC selects OTLP/gRPC instead of OTLP/HTTP with Protocol Buffers.
	GRPC bool
	// URL is the complete URL for HTTP. For gRPC, only its host is used.
	URL *url.URL
	// TLS is nil for plaintext.
	TLS     *tls.Config
	Headers map[string]string
	Gzip    bool
	// Timeout limits the export of one batch, including retries.
	Timeout time.Duration
	Retry   bool
}

// signal reads the variables of one signal.
type signal struct {
	*reader
	name string
}

// variable returns the name of the variable that sets an option: that of the signal if it is set,
// otherwise the general one.
func (s signal) variable(option string) string {
	if own := prefix + s.name + "_" + option; s.get(own) != "" {
		return own
	}
	return prefix + option
}

// exporter returns nil if the signal is not exported. keyURL is the value of otlp.endpoint.
func (r *reader) exporter(name, keyURL string) *Exporter {
	s := signal{r, name}
	if !s.enabled(keyURL != "") {
		return nil
	}
	e := &Exporter{Signal: strings.ToLower(name), Headers: s.headers(), Gzip: s.choice(s.variable("COMPRESSION"), "none", "gzip") == "gzip"}
	if keyURL != "" {
		return s.fromKey(e, keyURL)
	}
	e.GRPC = s.choice(s.variable("PROTOCOL"), "http/protobuf", "grpc") == "grpc"
	e.Timeout, e.Retry = s.timeout(s.variable("TIMEOUT"), defaultTimeout), true
	if e.URL = s.endpoint(e); e.URL == nil {
		return nil
	}
	if e.URL.Scheme == "http" {
		for _, option := range []string{"CERTIFICATE", "CLIENT_CERTIFICATE"} {
			if name := s.variable(option); s.get(name) != "" {
				s.warn(name, "has no effect on an endpoint without TLS; use https://")
			}
		}
		return e
	}
	var ok bool
	if e.TLS, ok = s.tls(e.Signal + " are not exported"); !ok {
		return nil
	}
	return e
}

func (s signal) enabled(byKey bool) bool {
	name := "OTEL_" + s.name + "_EXPORTER"
	exporters := s.list(name, "otlp", "none")
	switch {
	case slices.Contains(exporters, "otlp"):
		return true
	case slices.Contains(exporters, "none"):
		return false
	}
	return byKey || s.get(name) == "" && s.get(s.variable("ENDPOINT")) != ""
}

// fromKey completes the exporter for otlp.endpoint. It always uses gRPC, does not retry, and uses
// TLS whenever a certificate is configured.
func (s signal) fromKey(e *Exporter, keyURL string) *Exporter {
	var err error
	if e.URL, err = url.Parse(keyURL); err != nil {
		s.warn("otlp.endpoint", "is not a valid URL; traces are not exported")
		return nil
	}
	for _, name := range []string{prefix + "TRACES_ENDPOINT", prefix + "TRACES_PROTOCOL"} {
		if value := s.get(name); value != "" && value != keyURL && value != "grpc" {
			s.warn(name, "has no effect, because otlp.endpoint is set")
		}
	}
	e.GRPC, e.Timeout = true, s.timeout(s.variable("TIMEOUT"), keyTimeout)
	if config, _ := s.tls("ignoring it"); e.URL.Scheme == "https" || config.RootCAs != nil || config.GetClientCertificate != nil {
		e.TLS = config
	}
	return e
}

// endpoint returns nil if the endpoint is invalid.
func (s signal) endpoint(e *Exporter) *url.URL {
	name := s.variable("ENDPOINT")
	text := s.get(name)
	switch {
	case text == "" && e.GRPC:
		text = "http://localhost:4317"
	case text == "":
		text = "http://localhost:4318"
	case e.GRPC && !strings.Contains(text, "://"):
		scheme := "https://"
		if s.choice(s.variable("INSECURE"), "false", "true") == "true" {
			scheme = "http://"
		}
		text = scheme + text
	}
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https":
		s.warn(name, "is not a URL such as http://127.0.0.1:4318; %s are not exported", e.Signal)
		return nil
	case u.User != nil || u.RawQuery != "":
		s.warn(name, "must not have a user or a query: put credentials in %sHEADERS; %s are not exported", prefix, e.Signal)
		return nil
	case !e.GRPC && name == prefix+"ENDPOINT":
		u.Path = strings.TrimSuffix(u.Path, "/") + "/v1/" + e.Signal
	}
	return u
}

// headers parses a comma-separated list of NAME=VALUE with percent-encoded values. Warnings refer
// to an entry by its position, because any part of a malformed one may be a secret.
func (s signal) headers() map[string]string {
	name, headers := s.variable("HEADERS"), map[string]string{}
	for n, pair := range strings.Split(s.get(name), ",") {
		if strings.TrimSpace(pair) == "" {
			continue
		}
		key, escaped, found := strings.Cut(pair, "=")
		key = strings.TrimSpace(key)
		value, err := url.PathUnescape(escaped)
		if value = strings.TrimSpace(value); !found || err != nil || !httpguts.ValidHeaderFieldName(key) || !httpguts.ValidHeaderFieldValue(value) {
			s.warn(name, "entry %d is not NAME=VALUE with a percent-encoded value; ignoring it", n+1)
			continue
		}
		headers[key] = value
	}
	return headers
}
