package drain

import (
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/xds/resources"
)

// Some failures cause no 5xx response. Those in a gRPC status show in the load reports of proxies, failed TCP
// connections in the endpoints that the proxies eject, and hanging requests in the number of open ones.

// question returns what the nodes are asked for. Only services that may use gRPC need load reports.
func (w *watch) question(v *registry.View) string {
	if slices.ContainsFunc(w.report.GetServices(), func(row *pb.DrainedService) bool { return mayUseGRPC(v, serviceOf(row)) }) {
		return askCalls
	}
	return askRates
}

func mayUseGRPC(v *registry.View, k registry.ServiceKey) bool {
	s, ok := v.Service(k)
	if !ok {
		return false
	}
	carries := func(port string) bool {
		protocol, _ := s.Protocol(port)
		return protocol == pb.Protocol_PROTOCOL_GRPC || protocol == pb.Protocol_PROTOCOL_HTTP2
	}
	for _, port := range s.Definition.GetPorts() {
		if carries(port.GetName()) {
			return true
		}
	}
	return carries("")
}

// otherFailures returns how many failed calls or connections per second a service has beyond the usual ones. It can be negative.
func (w *watch) otherFailures(row *pb.DrainedService, s sample, period time.Duration) float64 {
	k := serviceOf(row)
	w.drainedCalls[k] = add(w.drainedCalls[k], s.drainedCalls[k], period.Seconds())
	switch calls := s.otherCalls[k]; {
	case row.GetAfter() >= row.GetBefore():
	case s.responses[k] == nil && s.ejected[k]-w.first.ejected[k] >= unknownRate:
		return 2 * minExcess / reportLag.Seconds() // one report is enough
	case calls != nil:
		usual := 1.25*max(errorRate(w.drainedCalls[k]), errorRate(row.GetResponsesBefore())) + unknownRate
		return calls.GetErrors() - usual*calls.GetResponses()
	}
	return 0
}

// unexplained returns the open requests of a service beyond those that its response times explain, by Little's law.
func (s sample) unexplained(k registry.ServiceKey) float64 {
	open, bounds := float64(s.active[k]), resources.FigureBounds
	for n, rate := range s.responses[k].GetTimes() {
		open -= rate * bounds[min(n, len(bounds)-1)] / 1000
	}
	return max(open, 0)
}

// overdue discounts the streams that were open before the drain.
func (w *watch) overdue(k registry.ServiceKey, s sample) float64 {
	return s.unexplained(k) - 1.25*w.first.unexplained(k)
}

// hangs adds a period, and reports whether the requests of a service stay open instead of getting responses. A single
// report may have caught a burst, so it counts only if the responses have all but stopped.
func (w *watch) hangs(k registry.ServiceKey, s sample, period time.Duration) bool {
	before, now, overdue := w.first.responses[k].GetResponses(), s.responses[k].GetResponses(), w.overdue(k, s)
	if overdue < 1 || before < 1 || now > 0.75*before {
		delete(w.hung, k)
		return false
	}
	w.hung[k] += period
	return w.hung[k] >= settleTime || overdue >= minExcess/2 && now <= before/10
}
