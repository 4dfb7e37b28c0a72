package gateways

import (
	"cmp"
	"context"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/kubernetes/internal/owned"
	"supercluster/migrate/kubernetes/gatewayapi"
	"supercluster/region/record"
	"supercluster/registry"
)

// retryInterval is the time until the next attempt to read a namespace from the region.
const retryInterval = 2 * time.Second

// writer maintains the documents of one namespace, with one job at a time.
type writer struct {
	namespace string
	set       *owned.Set
	// job is running, and last has ended.
	job, last *job
	lag       lag
	// next is when the documents are to be compared with the region, even if they are the same.
	next time.Time
	// matches is the newest translation that is known to have the documents of last.
	matches *translation
	// certificates are the stored ones that a job has seen last.
	certificates map[string]*pb.Resource
}

// lag describes documents that are not written. The zero value stands for writes in progress.
type lag struct {
	failure string
	// objects are those whose documents are affected. If it is nil, any of them can be.
	objects map[ref]bool
	// isolated is set if the only failures are refused routes, which do not delay other documents.
	isolated bool
}

// job writes the documents that a translation has for a namespace. Its results are set when done is closed.
type job struct {
	*translation
	done chan struct{}

	results []owned.Result
	err     error
	pause   time.Duration
	// certificates is nil if the job has not read the region.
	certificates map[string]*pb.Resource
	// empty is set if the namespace has no documents left, and outdated if the translation proved to be wrong.
	empty, outdated bool
}

func (p *passes) addWriter(namespace string) {
	if p.writers[namespace] == nil {
		p.writers[namespace] = &writer{namespace: namespace, set: owned.New(owned.Config{
			Conn: p.Region, Owner: p.Owner + "/gateway", Tenant: p.Proxy.Tenant, Namespace: namespace,
			Kinds: slices.Concat([]record.Kind{record.KindCertificate, record.KindConsumer}, registry.TrafficKinds(),
				[]record.Kind{record.KindGateway, record.KindRoute}),
		})}
	}
}

// current reports whether the last job had the documents of a translation, and no job is writing others.
func (w *writer) current(t *translation) bool {
	if w.last == nil || w.last.outdated {
		return false
	}
	if w.matches != t && sameDocuments(w.last.documents[w.namespace], t.documents[w.namespace]) {
		w.matches = t
	}
	return w.matches == t && (w.job == nil || w.job.translation == t || sameDocuments(w.job.documents[w.namespace], t.documents[w.namespace]))
}

func (p *passes) start(ctx context.Context, w *writer, pending map[string]<-chan struct{}) {
	j := &job{translation: p.latest, done: make(chan struct{}), pause: retryInterval}
	w.job = j
	p.running.Go(func() {
		defer p.wakePass.send()
		defer close(j.done)
		documents, hasGateway := j.documents[w.namespace]
		if !hasGateway {
			p.cleanups <- struct{}{}
			defer func() { <-p.cleanups }()
		}
		if j.err = p.awaitBackends(ctx, w.namespace, documents, pending); j.err != nil {
			return
		}
		if j.outdated = hasGateway && p.Registry.Version() != j.version; j.outdated {
			return
		}
		if j.outdated, j.err = j.awaitPolicies(ctx, w.namespace); j.outdated || j.err != nil {
			return
		}
		if j.outdated, j.err = j.checkChains(ctx, w.namespace, w.set); j.outdated || j.err != nil {
			return
		}
		all := make([]owned.Document, len(documents))
		for i, d := range documents {
			all[i].Resource = d.Resource
		}
		report, err := w.set.Sync(ctx, all)
		if j.err = err; err == nil {
			j.results, j.pause, j.empty = report.Results, report.Next, report.Empty
			j.certificates = w.set.Stored(record.KindCertificate)
		}
		if err == nil && !fault.Is(report.Leftover, fault.Conflict) { // a conflict follows from a result
			j.err = report.Leftover
		}
	})
}

// awaitBackends waits until the services that documents refer to have their endpoints.
func (c *Controller) awaitBackends(ctx context.Context, namespace string, documents []gatewayapi.Document, pending map[string]<-chan struct{}) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if len(pending) > 0 {
		for name := range backendNamespaces(namespace, documents) {
			if pending[name] == nil {
				continue
			}
			select {
			case <-pending[name]:
			case <-ctx.Done():
				return fault.New(fault.Unavailable, "the Services of the namespace %s are not registered yet", name)
			}
		}
	}
	if !c.Registry.Ready() {
		return fault.New(fault.Unavailable, "the controller has not verified its issuer; see its log")
	}
	return nil
}

// awaitPolicies keeps routes from reaching a Service before its policies, which another loop writes.
func (t *translation) awaitPolicies(ctx context.Context, namespace string) (outdated bool, err error) {
	if len(t.unwritten) == 0 {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	for name := range backendNamespaces(namespace, t.documents[namespace]) {
		if !t.unwritten[name] {
			continue
		}
		select {
		case <-t.policiesChanged:
			return true, nil
		case <-ctx.Done():
			return false, fault.New(fault.Unavailable, "the policies for the Services of the namespace %s are not written yet", name)
		}
	}
	return false, nil
}

func backendNamespaces(own string, documents []gatewayapi.Document) map[string]bool {
	names := map[string]bool{}
	add := func(backends []*pb.Backend) {
		for _, b := range backends {
			names[b.GetNamespace()] = true
		}
	}
	for _, d := range documents {
		add(d.GetRoute().GetBackends())
		names[d.GetAccess().GetExternal().GetNamespace()], names[d.GetAccess().GetConsumerNamespace()] = true, true
		names[own], names[d.GetRoute().GetMirror().GetNamespace()] = true, true
		for _, m := range d.GetRoute().GetMirrors() {
			names[m.GetNamespace()] = true
		}
		for _, l := range d.GetGateway().GetListeners() {
			for _, f := range l.GetForward() {
				add(f.GetBackends())
			}
		}
	}
	return names
}

// finish takes the result of a job that has ended, and reports whether it calls for another translation.
func (p *passes) finish(w *writer) bool {
	j := w.job
	w.job, w.last, w.matches, w.next = nil, j, j.translation, time.Now().Add(j.pause)
	if j.certificates != nil {
		w.certificates = j.certificates
	}
	var intended map[ref][]gatewayapi.Document
	behind, refusal := lag{}, ""
	if j.results != nil {
		behind.objects = map[ref]bool{}
	}
	for i, result := range j.results {
		d := j.documents[w.namespace][i]
		refused := result.State == owned.Rejected || result.State == owned.NotOurs
		_, known := j.rejected[d.From]
		switch {
		case result.State == owned.Written, result.State == owned.RollingOut:
		case refused && !known:
			if intended == nil {
				intended = byObject(j.intended)
			}
			p.rejections[d.From], j.outdated = rejection{result.Message, intended[d.From], time.Now().Add(rejectionRetry)}, true
		case refused && d.GetRoute() != nil: // it cannot even be closed, so an earlier record may still serve its requests
			refusal, behind.objects[d.From] = cmp.Or(refusal, d.From.String()+": "+result.Message), true
		case refused: // the status of its object says so
		default:
			behind.failure, behind.objects[d.From] = cmp.Or(behind.failure, result.Message, "a document is not written"), true
		}
	}
	if j.err != nil {
		behind.failure = cmp.Or(behind.failure, j.err.Error())
	}
	if behind.failure == "" && refusal != "" {
		behind.failure, behind.isolated = refusal, true
	}
	for _, policy := range j.policies {
		if behind.objects[policy.Target] {
			behind.objects[policy.Reference] = true
		}
	}
	if !j.outdated {
		w.lag = behind
	}
	return j.outdated
}
