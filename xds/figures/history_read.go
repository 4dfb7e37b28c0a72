package figures

import (
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
)

// History returns this node's part of a history, for MergeHistory: the sums of the intervals that
// had requests. The request must specify `by`, the tenant and the namespace.
func (s *Server) History(req *pb.GetTrafficHistoryRequest, now time.Time) *pb.GetTrafficHistoryResponse {
	key := keyOf(req.GetBy(), req.GetTenant(), req.GetNamespace(), req.GetName())
	first, every := firstKept(now), period
	s.mu.Lock()
	defer s.mu.Unlock()
	for p := range s.table.proxies {
		every = max(every, p.Interval)
	}
	h := &s.table.history
	part := &pb.GetTrafficHistoryResponse{Start: timestamppb.New(startOf(max(first, h.floor))), ReportInterval: durationpb.New(every)}
	for _, in := range h.intervals {
		if p, ok := in.find(key); ok && in.number >= first {
			part.Points = append(part.Points, &pb.TrafficPoint{
				Time: timestamppb.New(startOf(in.number + 1)), Answers: perSecond(p.answers[:]), Times: perSecond(p.times[:]),
			})
		}
	}
	return part
}

func perSecond(sums []float32) []float64 { return divided(sums, historyStep.Seconds()) }

func divided(sums []float32, by float64) []float64 {
	rates := make([]float64, len(sums))
	for i, n := range sums {
		rates[i] = float64(n) / by
	}
	return rates
}

// MergeHistory adds up the parts of several nodes. It omits the intervals that are not complete
// yet, and those that a node has dropped, because their sums would be too low.
func MergeHistory(parts []*pb.GetTrafficHistoryResponse, now time.Time) *pb.GetTrafficHistoryResponse {
	first, every := firstKept(now), period
	sums := map[int64]*counts{}
	for _, part := range parts {
		first, every = max(first, intervalAt(part.GetStart().AsTime())), max(every, part.GetReportInterval().AsDuration())
		for _, p := range part.GetPoints() {
			number := intervalAt(p.GetTime().AsTime()) - 1
			if sums[number] == nil {
				sums[number] = &counts{}
			}
			addTo(sums[number].answers[:], p.GetAnswers())
			addTo(sums[number].times[:], p.GetTimes())
		}
	}
	merged := &pb.GetTrafficHistoryResponse{Step: durationpb.New(historyStep), Start: timestamppb.New(startOf(first)), ReportInterval: durationpb.New(every)}
	for number, last := first, lastComplete(now, every); number <= last; number++ {
		sum := sums[number]
		if sum == nil {
			if len(merged.Points) == 0 {
				continue
			}
			sum = &counts{}
		}
		row := &pb.Traffic{Answers: sum.answers[:], Times: sum.times[:]}
		conclude(row)
		merged.Points = append(merged.Points, &pb.TrafficPoint{
			Time: timestamppb.New(startOf(number + 1)), Answers: row.GetAnswers(),
			RequestsPerSecond: row.GetRequestsPerSecond(), ErrorPercent: row.GetErrorPercent(), P50: row.GetP50(), P99: row.GetP99(),
		})
	}
	return merged
}

// Since returns the numbers of responses of each service from the interval of a time on, in the fields for rates.
func (s *Server) Since(from time.Time) (all []*pb.Traffic) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, in := range s.table.history.intervals {
		if in.number < intervalAt(from) {
			continue
		}
		in.each(func(key historyKey, p point) {
			if w := key.Value(); w.by == pb.TrafficBy_TRAFFIC_BY_SERVICE {
				all = append(all, &pb.Traffic{Tenant: w.tenant, Namespace: w.namespace, Name: w.name, Answers: divided(p.answers[:], 1), Times: divided(p.times[:], 1)})
			}
		})
	}
	return Merge(all)
}
