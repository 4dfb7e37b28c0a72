package fleet

import (
	"time"

	"supercluster/bench/measure"
)

// Result is what one run measured.
type Result struct {
	Phases []Phase
	// FirstLoad lasts from the start of all simulated sidecars until the last has its configuration.
	FirstLoad time.Duration
	Loaded    Traffic
	// LiveHeap is the mean heap of a server after the first load and a collection, in bytes.
	LiveHeap int64
	// Change and SharedChange are the delays of changes to a service that few use, and to the one that all use.
	Change, SharedChange measure.Sample
	// Churn has the achieved rate and the delays of changes at Options.Rate.
	Churn      measure.Sample
	Commands   []Command
	RestartOne Restart
	// RestartAll has an entry for each restart of all servers.
	RestartAll []Restart
	// Rebalanced counts the streams of each node, at the time Rebalancing after RestartOne.
	Rebalanced  [Nodes]int
	Rebalancing time.Duration
	// Requests counts those through the real Envoys during the whole run.
	Requests, FailedRequests int64
	// EnvoyMemory is the resident memory of a calling Envoy at the end, in bytes, without its program.
	EnvoyMemory int64
}

// Phase is what a part of the run cost the servers.
type Phase struct {
	Name string
	// CPU is the sum of all servers, and Memory their mean resident memory at the end, in bytes.
	CPU    time.Duration
	Memory int64
}

// Traffic counts what the simulated sidecars did and received.
type Traffic struct {
	// Attempts counts connection attempts. Of the Resources, Repeated are those that a sidecar already had, and Secrets
	// are workload certificates and trusted roots.
	Attempts, Resources, Repeated, Secrets, Bytes int64
}

func (t Traffic) since(before Traffic) Traffic {
	return Traffic{
		t.Attempts - before.Attempts, t.Resources - before.Resources, t.Repeated - before.Repeated, t.Secrets - before.Secrets,
		t.Bytes - before.Bytes,
	}
}

// Restart describes a restart of servers.
type Restart struct {
	// Took lasts from the signal until every sidecar has a later change. Traffic includes that change.
	Took time.Duration
	Traffic
	Probes
	Streams [Nodes]int
}

// Probes is what an API client saw during a restart.
type Probes struct {
	// Writes and Heartbeats are the latencies of those calls, including retries.
	Writes, Heartbeats measure.Sample
	// SlowestWrite and SlowestHeartbeat leave out the time until the first server was ready again, if all were down.
	SlowestWrite, SlowestHeartbeat time.Duration
	// Unhealthy counts how often the instance that sent the heartbeats was not seen as passing.
	Unhealthy int
}

// Command is a command of an operator, with its duration and the size of its output.
type Command struct {
	Name  string
	Took  time.Duration
	Bytes int
}
