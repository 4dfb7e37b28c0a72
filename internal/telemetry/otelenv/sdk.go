package otelenv

import (
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// checkSDK warns about invalid values of the variables that the SDK reads itself. Its own messages
// do not always name the variable.
func (r *reader) checkSDK() {
	for _, name := range []string{
		"OTEL_METRIC_EXPORT_INTERVAL", "OTEL_METRIC_EXPORT_TIMEOUT",
		"OTEL_BSP_SCHEDULE_DELAY", "OTEL_BSP_MAX_QUEUE_SIZE", "OTEL_BSP_MAX_EXPORT_BATCH_SIZE",
		"OTEL_BLRP_SCHEDULE_DELAY", "OTEL_BLRP_EXPORT_TIMEOUT", "OTEL_BLRP_MAX_QUEUE_SIZE", "OTEL_BLRP_MAX_EXPORT_BATCH_SIZE",
	} {
		r.integer(name, 1)
	}
	for _, name := range slices.Sorted(maps.Keys(r.values)) {
		if strings.HasSuffix(name, "_COUNT_LIMIT") || strings.HasSuffix(name, "_LENGTH_LIMIT") || name == "OTEL_BSP_EXPORT_TIMEOUT" {
			r.integer(name, 0)
		}
	}
	sampler := r.choice("OTEL_TRACES_SAMPLER",
		"parentbased_always_on", "parentbased_always_off", "parentbased_traceidratio", "always_on", "always_off", "traceidratio")
	if arg := r.get("OTEL_TRACES_SAMPLER_ARG"); arg != "" {
		if !strings.HasSuffix(sampler, "traceidratio") {
			r.warn("OTEL_TRACES_SAMPLER_ARG", "has no effect on the sampler %s", sampler)
		} else if ratio, err := strconv.ParseFloat(arg, 64); err != nil || !(ratio >= 0 && ratio <= 1) {
			r.warn("OTEL_TRACES_SAMPLER_ARG", "%q is not a number from 0 to 1; using 1", arg)
		}
	}
	r.list("OTEL_PROPAGATORS", "tracecontext", "baggage")
	r.choice("OTEL_METRICS_EXEMPLAR_FILTER", "always_off")
	r.checkResource()
}

func (r *reader) checkResource() {
	const name = "OTEL_RESOURCE_ATTRIBUTES"
	for n, pair := range strings.Split(r.get(name), ",") {
		key, value, found := strings.Cut(pair, "=")
		if _, err := url.PathUnescape(value); pair != "" && (!found || strings.TrimSpace(key) == "" || err != nil) {
			r.warn(name, "entry %d is not NAME=VALUE with a percent-encoded value", n+1)
		}
	}
}

func (r *reader) checkConfigFile() {
	for _, name := range []string{"OTEL_CONFIG_FILE", "OTEL_EXPERIMENTAL_CONFIG_FILE"} {
		if r.get(name) != "" {
			r.warn(name, "is not supported; use the other OTEL_* variables")
		}
	}
}

// checkUnknown warns about other exporters and misspelled options. It does not consider all names
// that start with OTEL_, because Kubernetes derives such names from a service named otel-collector.
func (r *reader) checkUnknown() {
	for _, signal := range []string{"", "TRACES_", "METRICS_", "LOGS_"} {
		for _, option := range []string{
			"ENDPOINT", "PROTOCOL", "HEADERS", "COMPRESSION", "TIMEOUT", "INSECURE", "CERTIFICATE", "CLIENT_CERTIFICATE", "CLIENT_KEY",
		} {
			r.read[prefix+signal+option] = true
		}
	}
	r.read[prefix+"METRICS_TEMPORALITY_PREFERENCE"], r.read[prefix+"METRICS_DEFAULT_HISTOGRAM_AGGREGATION"] = true, true
	for _, name := range slices.Sorted(maps.Keys(r.values)) {
		if !r.read[name] && (strings.HasPrefix(name, "OTEL_EXPORTER_") || name == "OTEL_LOG_LEVEL") {
			r.warn(name, "is not supported; ignoring it")
		}
	}
}
