// Package telemetry makes the log, the metrics and the traces of a process.
//
// It owns their outputs: slog as text or JSON, Prometheus text that includes the Go runtime, and
// OTLP for each signal that has a collector (packages otelenv and otlp). It never decides what is
// worth logging or measuring.
//
// Invariants:
//
//	I1 without a collector for traces no span is ever made: Tracer is nil
//	I2 New starts nothing; Run and ExportMetrics export, and flush within otlp.FlushWithin
//	I3 an unreachable collector costs bounded memory, and no call waits for it
//	I4 the printed log and the Prometheus text do not depend on the export
//
// A Telemetry is safe for concurrent use.
package telemetry
