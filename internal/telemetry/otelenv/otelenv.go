// Package otelenv reads the OTEL_* environment variables that configure the export of telemetry.
//
// A signal is exported only if an endpoint or the exporter "otlp" is configured for it. As the
// OpenTelemetry specification requires, an empty variable counts as unset, and an invalid value
// causes a warning and is ignored. If ignoring it could send data to the wrong place, or with less
// protection than was requested, the signal is not exported. A warning never contains the value of
// a header or an endpoint.
//
// The functions are safe for concurrent use.
package otelenv

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Settings is the configuration of the export.
type Settings struct {
	// Traces, Metrics and Logs are nil if the signal is not exported.
	Traces, Metrics, Logs *Exporter
	// Temporality of metrics is "cumulative", "delta" or "lowmemory".
	Temporality string
	// ExponentialHistograms replaces the explicit buckets of histograms.
	ExponentialHistograms bool
	Warnings              []Warning
}

// Warning describes a variable that is not honored.
type Warning struct{ Variable, Problem string }

// Exports reports whether any signal is exported.
func (s *Settings) Exports() bool { return s.Traces != nil || s.Metrics != nil || s.Logs != nil }

// reader reads variables and collects the warnings about them.
type reader struct {
	values   map[string]string
	read     map[string]bool
	warnings []Warning
}

// Read returns the settings in an environment, given as by os.Environ. tracesURL is the value of
// the key otlp.endpoint. If it is set, it replaces the endpoint and protocol of traces.
func Read(environ []string, tracesURL string) Settings {
	r := &reader{values: map[string]string{}, read: map[string]bool{}}
	for _, pair := range environ {
		name, value, _ := strings.Cut(pair, "=")
		if value = strings.TrimSpace(value); value != "" && strings.HasPrefix(name, "OTEL_") {
			r.values[name] = value
		}
	}
	if r.choice("OTEL_SDK_DISABLED", "false", "true") == "true" {
		return Settings{}
	}
	s := Settings{Traces: r.exporter("TRACES", tracesURL), Metrics: r.exporter("METRICS", ""), Logs: r.exporter("LOGS", "")}
	if s.Metrics != nil {
		s.Temporality = r.choice(prefix+"METRICS_TEMPORALITY_PREFERENCE", "cumulative", "delta", "lowmemory")
		s.ExponentialHistograms = r.choice(prefix+"METRICS_DEFAULT_HISTOGRAM_AGGREGATION",
			"explicit_bucket_histogram", "base2_exponential_bucket_histogram") != "explicit_bucket_histogram"
	}
	r.checkConfigFile()
	if s.Exports() {
		r.checkSDK()
		r.checkUnknown()
	}
	s.Warnings = r.warnings
	return s
}

func (r *reader) get(name string) string {
	r.read[name] = true
	return r.values[name]
}

// warn adds a warning once, even if the variable applies to several signals.
func (r *reader) warn(name, format string, args ...any) {
	if w := (Warning{name, fmt.Sprintf(format, args...)}); !slices.Contains(r.warnings, w) {
		r.warnings = append(r.warnings, w)
	}
}

// choice returns the value of an enumeration in lower case. The first value is the default.
func (r *reader) choice(name string, values ...string) string {
	value := strings.ToLower(r.get(name))
	if slices.Contains(values, value) {
		return value
	}
	if value != "" {
		r.warn(name, "%q is not one of %s; using %s", r.get(name), strings.Join(values, ", "), values[0])
	}
	return values[0]
}

// list returns the supported elements of a comma-separated list, in lower case.
func (r *reader) list(name string, supported ...string) (found []string) {
	for value := range strings.SplitSeq(strings.ToLower(r.get(name)), ",") {
		if value = strings.TrimSpace(value); slices.Contains(supported, value) {
			found = append(found, value)
		} else if value != "" {
			r.warn(name, "%q is not one of %s; ignoring it", value, strings.Join(supported, ", "))
		}
	}
	return found
}

// integer returns the value of a variable, and whether it is set to a valid one.
func (r *reader) integer(name string, least int) (int, bool) {
	if r.get(name) == "" {
		return 0, false
	}
	n, err := strconv.Atoi(r.get(name))
	if err != nil || n < least || n > math.MaxInt32 {
		r.warn(name, "%q is not an integer from %d to %d; using the default", r.get(name), least, math.MaxInt32)
		return 0, false
	}
	return n, true
}

// timeout reads milliseconds. Zero means no limit, for which it returns the largest valid value.
func (r *reader) timeout(name string, fallback time.Duration) time.Duration {
	n, ok := r.integer(name, 0)
	switch {
	case !ok:
		return fallback
	case n == 0:
		n = math.MaxInt32
	}
	return time.Duration(n) * time.Millisecond
}
