package core

import (
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
)

// A rejection costs almost as much CPU as a read, so clients that retry at once would still saturate
// a node. Rejections beyond promptRejections per second, after a burst, are therefore delayed.
const (
	promptRejections     = 100
	promptRejectionBurst = 500
	rejectionDelay       = 25 * time.Millisecond
	// maxDelayed bounds the calls of a tenant that wait for their rejection, and so their memory.
	maxDelayed = 256
)

// certificateRate limits the workload certificates that one caller requests from a node per second.
const certificateRate = 100

// QuotaStore reads the limits of a tenant and what it stores. Package region implements it.
type QuotaStore interface {
	Quota(tenant uint32) (record.Quota, record.Usage, error)
}

// TenantQuotas enforces the limits of tenants that apply per node: requests, watches and proxies.
// The region enforces the limits on stored data when it applies a write.
type TenantQuotas struct {
	views Views
	store QuotaStore   // nil if the region does not implement it
	loads sync.Map     // tenant name to *tenantLoad
	swept atomic.Int64 // time of the last sweep, in Unix seconds
	// charge is chargeRequest as a value, so that setting the hook of a call does not allocate.
	charge func(c *Caller, tenant string) error
	// certificates limits each caller's certificate requests, which are not charged to its tenant.
	certificates *Quotas
}

// tenantLoad is what one tenant uses on this node.
type tenantLoad struct {
	setting string        // name of the setting that holds the limits
	prompt  *rate.Limiter // of the rejections that are not delayed
	delayed atomic.Int32

	mu       sync.Mutex
	revision uint64 // of that setting; 0 if there is none
	quota    record.Quota
	requests *rate.Limiter // nil without a limit
	// current counts the requests that were accepted in a second, and previous those of the one before.
	second            int64
	current, previous uint64
	open, rejected    [record.LimitCount]uint64
}

func newTenantQuotas(cfg Config) *TenantQuotas {
	q := &TenantQuotas{views: cfg.Views}
	q.store, _ = cfg.Region.(QuotaStore)
	q.charge = q.chargeRequest
	q.certificates = NewQuotas(Limits{WriteRate: certificateRate}, "certificate ")
	return q
}

// lock returns the locked load of a tenant, with the limits that the view shows.
func (q *TenantQuotas) lock(tenant string) *tenantLoad {
	found, ok := q.loads.Load(tenant)
	if !ok {
		q.sweep()
		found, _ = q.loads.LoadOrStore(tenant, &tenantLoad{
			setting: record.QuotaKey(tenant).Name, prompt: rate.NewLimiter(promptRejections, promptRejectionBurst),
		})
	}
	l := found.(*tenantLoad)
	l.mu.Lock()
	if s, _ := q.views.View().Policy().Setting(l.setting); s.Revision != l.revision {
		l.revision = s.Revision
		// Only Apply writes the setting, so decoding fails only if there is none.
		quota, _ := record.DecodeQuota(s.Value)
		l.setQuota(quota)
	}
	return l
}

func (l *tenantLoad) setQuota(quota record.Quota) {
	switch perSecond := quota[record.LimitRequests]; perSecond {
	case l.quota[record.LimitRequests]:
	case 0:
		l.requests = nil
	default:
		l.requests = rate.NewLimiter(rate.Limit(perSecond), int(min(perSecond, 1<<30)))
	}
	l.quota = quota
}

// sweep forgets idle tenants that do not exist. It runs at most once per second.
func (q *TenantQuotas) sweep() {
	if now := time.Now().Unix(); q.swept.Swap(now) == now {
		return
	}
	view := q.views.View()
	for name, found := range q.loads.Range {
		if _, exists := view.Tenant(name.(string)); exists {
			continue
		}
		l := found.(*tenantLoad)
		l.mu.Lock()
		if l.open == [record.LimitCount]uint64{} {
			q.loads.Delete(name)
		}
		l.mu.Unlock()
	}
}

// exempt reports whether the request and watch limits do not apply to a caller. Those who can change
// a quota must be able to work on a tenant that has exhausted it.
func exempt(p *access.Principal) bool { return p.RegionWide(access.VerbAdmin, access.KindTenant) }

// meter arranges that a call is charged to the first tenant for which it is allowed. Heartbeats,
// certificates and the streams of the data plane are free: rejecting them would turn a flood of API
// calls into an outage of the tenant's services. Certificates have a limit for each caller instead.
func (q *TenantQuotas) meter(c *Caller, r *Rule) error {
	if r.Verb == access.VerbAssume {
		return q.certificates.Take(ClassWrite, c.Principal.Name)
	}
	dataPlane := r.Verb == access.VerbHeartbeat || r.Verb == access.VerbDiscover && (r.Class == ClassOpen || r.Kind == access.KindXDS)
	if !dataPlane {
		c.OnTenant = q.charge
	}
	return nil
}

// chargeRequest charges one call to a tenant.
func (q *TenantQuotas) chargeRequest(c *Caller, tenant string) error {
	if exempt(&c.Principal) {
		return nil
	}
	if _, exists := q.views.View().Tenant(tenant); !exists {
		return nil
	}
	l := q.lock(tenant)
	now := time.Now()
	l.advance(now)
	if l.requests == nil || l.requests.AllowN(now, 1) {
		l.current++
		l.mu.Unlock()
		return nil
	}
	l.rejected[record.LimitRequests]++
	limit := l.quota[record.LimitRequests]
	l.mu.Unlock()
	l.delayRejection()
	return fault.New(fault.Busy, "quota exceeded for tenant %q: max-requests is %d per second on each node, and all of them are used", tenant, limit).
		WithReason(fault.QuotaExceeded, fault.Details{"limit": record.LimitRequests.String()}).
		WithHint("send fewer requests, or %s", raiseHint(tenant, record.LimitRequests)).
		WithRetryAfter(max(time.Second/time.Duration(limit), time.Millisecond))
}

func (l *tenantLoad) delayRejection() {
	if l.prompt.Allow() {
		return
	}
	defer l.delayed.Add(-1)
	if l.delayed.Add(1) <= maxDelayed {
		time.Sleep(rejectionDelay)
	}
}

// advance moves the request counts to the current second.
func (l *tenantLoad) advance(now time.Time) {
	switch second := now.Unix(); second {
	case l.second:
	case l.second + 1:
		l.second, l.previous, l.current = second, l.current, 0
	default:
		l.second, l.previous, l.current = second, 0, 0
	}
}

// OpenProxy counts an xDS stream of a tenant until release is called, or rejects it.
func (q *TenantQuotas) OpenProxy(tenant string) (release func(), err error) {
	return q.open(tenant, record.LimitProxies)
}

// OpenWatch counts a watch of a tenant until release is called, or rejects it.
func (q *TenantQuotas) OpenWatch(c *Caller, tenant string) (release func(), err error) {
	if exempt(&c.Principal) {
		return func() {}, nil
	}
	return q.open(tenant, record.LimitWatches)
}

func (q *TenantQuotas) open(tenant string, what record.Limit) (release func(), err error) {
	l := q.lock(tenant)
	defer l.mu.Unlock()
	if limit := l.quota[what]; limit > 0 && l.open[what] >= limit {
		l.rejected[what]++
		return nil, fault.New(fault.Exhausted, "quota exceeded for tenant %q: max-%s is %d on each node, and the usage on this node is %d", tenant, what, limit, l.open[what]).
			WithReason(fault.QuotaExceeded, fault.Details{"limit": what.String()}).
			WithHint("close some of them, or %s", raiseHint(tenant, what))
	}
	l.open[what]++
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.open[what]--
	}, nil
}

// rejectedWrite counts a write that the region rejected because of a quota, and returns its error.
func (q *TenantQuotas) rejectedWrite(op record.Op, res record.Result) error {
	tenant, known := q.views.View().Policy().TenantName(op.Tenant)
	what, named := res.ExceededLimit()
	if !known || !named {
		return res.Fault(&op)
	}
	l := q.lock(tenant)
	l.rejected[what]++
	l.mu.Unlock()
	return fault.New(fault.Exhausted, "quota exceeded for tenant %q: %s", tenant, res.Detail).
		WithReason(fault.QuotaExceeded, fault.Details{"limit": what.String()}).
		WithHint("delete what is not needed, or %s", raiseHint(tenant, what)).WithRevision(res.Revision)
}

func raiseHint(tenant string, what record.Limit) string {
	return "ask a region-wide administrator to raise the limit: supercluster tenant quota " + tenant + " --max-" + what.String() + " N"
}

// QuotaState is the quota of a tenant as one node sees it. Each array is indexed by record.Limit.
type QuotaState struct {
	Limits record.Quota
	Used   [record.LimitCount]uint64
	// Rejected counts the calls that this node rejected since it started.
	Rejected [record.LimitCount]uint64
}

// Load returns the limits of a tenant and the usage of those that apply per node.
func (q *TenantQuotas) Load(tenant string) QuotaState {
	l := q.lock(tenant)
	defer l.mu.Unlock()
	l.advance(time.Now())
	s := QuotaState{Limits: l.quota, Used: l.open, Rejected: l.rejected}
	s.Used[record.LimitRequests] = l.previous
	return s
}

// State is Load with the usage of the limits on stored data. id is the numeric ID of the tenant.
func (q *TenantQuotas) State(tenant string, id uint32) (QuotaState, error) {
	if q.store == nil {
		return QuotaState{}, fault.New(fault.Unsupported, "this node does not report the usage of tenants")
	}
	s := q.Load(tenant)
	limits, stored, err := q.store.Quota(id)
	s.Limits = limits
	copy(s.Used[:], stored[:])
	return s, err
}
