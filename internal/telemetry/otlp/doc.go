// Package otlp exports traces, metrics and logs to OpenTelemetry collectors.
//
// Package otelenv decides where each signal goes. This package connects the exporters of the
// OpenTelemetry SDK to those destinations.
//
// Invariants:
//
//	I1 constructors start nothing; a signal is exported while its Run runs, and flushed at the end
//	I2 nothing that produces telemetry waits for a collector, and all queues are bounded
//	I3 failures are logged at a bounded rate, without header values, to a log that is not exported
//	I4 exported log records are redacted like printed ones
//
// All types are safe for concurrent use.
package otlp
