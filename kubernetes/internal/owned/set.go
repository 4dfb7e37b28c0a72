// Package owned keeps the records of one owner in one namespace equal to a list of documents.
//
// The change message of each write names the owner, so the mark is stored atomically with the record and in its
// home region. A record belongs to the owner if a version since its creation has that mark, and no later version
// has the mark of another owner. No other record is changed or deleted. A Set is not safe for concurrent use.
package owned

import (
	"context"
	"maps"
	"time"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

const (
	// Interval is how long a Set relies on what it has read from the region.
	Interval = 30 * time.Second
	// retryInterval is the time between passes while a home does not respond.
	retryInterval = 5 * time.Second
	// homeTimeout limits a call that may be forwarded to a region that is down.
	homeTimeout = 5 * time.Second
	// maxPasses limits the attempts of one Sync while others write the same records.
	maxPasses   = 3
	concurrency = 32
)

// Config describes a Set.
type Config struct {
	// Conn must return faults, as client.Client does.
	Conn grpc.ClientConnInterface
	// Owner is unique in the federation, and contains no spaces or brackets.
	Owner             string
	Tenant, Namespace string
	// Kinds are all kinds of which the owner may have records.
	Kinds []record.Kind
	// Warnings requests the region's warnings about the stored documents.
	Warnings bool
	// Now defaults to time.Now.
	Now func() time.Time
}

// Document is the desired state of a record. The resource must not be modified after it is passed to Sync.
type Document struct {
	*pb.Resource
	// Keep leaves the record as it is. Only the kind, tenant, namespace and name of the resource are used.
	Keep bool
	// Secrets must change when the ACME secrets of a certificate do, because the region never returns them.
	// It is stored in plain text, and contains no spaces or brackets.
	Secrets string
}

// State is what became of a document.
type State string

// The states. A document that is not Written leaves the stored version, if there is one, in effect.
const (
	// Written means that the region has the document, from this call or an earlier one.
	Written State = "Written"
	// Rejected means that the document is invalid, or that the owner may not write it.
	Rejected State = "Rejected"
	// NotOurs means that someone else has created a record of that name.
	NotOurs State = "NotOurs"
	// Unreachable means that the home region of the record did not respond.
	Unreachable State = "Unreachable"
	// Held is a route or gateway that follows a policy or certificate that is not Written.
	Held State = "Held"
	// RollingOut is a policy whose rollout has not finished.
	RollingOut State = "RollingOut"
	// Kept is the state of a document with Keep.
	Kept State = "Kept"
)

// Result is the outcome for one document.
type Result struct {
	State State
	// Message explains any state other than Written and Kept.
	Message string
	// Revision is that of the owner's record in its home region, or 0 if there is none.
	Revision uint64
	// Warnings are set for a Written document if Config.Warnings is.
	Warnings []string
}

// Report is the outcome of Sync.
type Report struct {
	// Results has one entry for each document.
	Results []Result
	// Changed is true if the call wrote or deleted a record.
	Changed bool
	// Empty is true if the owner has no record in the namespace.
	Empty bool
	// Leftover is the reason why an obsolete record could not be deleted.
	Leftover error
	// Next is the time after which Sync must be called again, even without a change.
	Next time.Duration
}

// Set writes the records of one owner in one namespace, and remembers what it has read and written.
type Set struct {
	config    Config
	resources pb.ResourceServiceClient
	rollouts  pb.RolloutServiceClient

	readAt       time.Time
	hasNamespace bool
	entries      map[key]*entry
	failures     map[key]failure
	// sessions has, by region, the last forwarded write of a policy, until this region has imported it.
	sessions map[string]*pb.WriteHeader
}

type key struct {
	kind record.Kind
	name string
}

// failure is the result of a document that is not tried again before a time.
type failure struct {
	Result
	document Document
	until    time.Time
}

// New returns a Set that has read nothing yet.
func New(c Config) *Set {
	if c.Now == nil {
		c.Now = time.Now
	}
	return &Set{
		config: c, resources: pb.NewResourceServiceClient(c.Conn), rollouts: pb.NewRolloutServiceClient(c.Conn),
		entries: map[key]*entry{}, failures: map[key]failure{}, sessions: map[string]*pb.WriteHeader{},
	}
}

// Read reads the records from the region, unless it has done so within the last Interval.
func (s *Set) Read(ctx context.Context) error {
	if s.config.Now().Sub(s.readAt) < Interval {
		return nil
	}
	return s.refresh(ctx)
}

// Stored returns the owner's records of a kind by name, as of the last Read or Sync. They must not be modified.
func (s *Set) Stored(kind record.Kind) map[string]*pb.Resource {
	all := map[string]*pb.Resource{}
	for k, e := range s.entries {
		if k.kind == kind && e.isOurs() {
			all[k.name] = e.stored
		}
	}
	return all
}

// Sync writes the documents that differ from the region's, and deletes the owner's other records. A route or gateway
// is written no earlier than the policies and certificates before it, and deleted before them. If Sync returns an
// error, it has changed nothing.
func (s *Set) Sync(ctx context.Context, documents []Document) (Report, error) {
	if err := s.Read(ctx); err != nil {
		return Report{}, err
	}
	if err := s.ensureNamespace(ctx, documents); err != nil {
		return Report{}, err
	}
	var p *pass
	var report Report
	for n := 0; n == 0 || p.again && n < maxPasses; n++ {
		p = s.newPass(documents)
		p.run(ctx)
		report.Changed = report.Changed || p.changed
	}
	maps.DeleteFunc(s.failures, func(k key, _ failure) bool { return p.wanted[k] == nil })
	if s.config.Warnings {
		p.readWarnings(ctx)
	}
	report.Leftover, report.Empty = p.leftover, true
	report.Next = max(Interval-s.config.Now().Sub(s.readAt), time.Second)
	retry := p.again || p.leftover != nil
	for _, x := range p.items {
		if e := s.entries[x.key]; e.isOurs() {
			if x.Revision = e.revision; x.State == Written {
				x.Warnings = e.warnings
			}
		}
		report.Results, retry = append(report.Results, x.Result), retry || x.State == Unreachable
	}
	if retry {
		report.Next = min(report.Next, retryInterval)
	}
	for _, e := range s.entries {
		report.Empty = report.Empty && !e.isOurs() && !e.rolling
	}
	return report, nil
}

func (s *Set) ensureNamespace(ctx context.Context, documents []Document) error {
	for _, d := range documents {
		if s.hasNamespace || d.Keep {
			continue
		}
		namespace := registry.ResourceOf(record.KindNamespace, &pb.Namespace{Tenant: s.config.Tenant, Name: s.config.Namespace})
		_, err := s.resources.PutResource(ctx, &pb.PutResourceRequest{Resource: namespace, CreateOnly: true})
		if ignore(fault.Exists, err) != nil {
			return err
		}
		s.hasNamespace = true
	}
	return nil
}

// ignore returns nil for an error of a kind.
func ignore(kind fault.Kind, err error) error {
	if fault.Is(err, kind) {
		return nil
	}
	return err
}
