package heal

import (
	"context"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

func (f *Healer) putSetting(ctx context.Context, key record.Key, m proto.Message, w record.Writer) error {
	value, err := local.Encode(m)
	if err != nil {
		return err
	}
	return f.putValue(ctx, key, value, w)
}

func (f *Healer) putValue(ctx context.Context, key record.Key, value []byte, w record.Writer) error {
	_, err := f.here.Propose(ctx, record.Op{Type: record.OpTxn, Txn: &record.Txn{
		Shard: record.ShardSystem, Then: []record.TxnOp{{Type: record.TxnPut, Key: key, Value: value}}, Writer: w,
	}})
	return err
}

// keepReport stores a report, so that other nodes show it too, also after a restart. If the disk is full it returns the report as unkept instead of failing:
// deletes that make room wait for the end of the healing.
func (f *Healer) keepReport(ctx context.Context, report *pb.Healing) (unkept *pb.Healing, err error) {
	err = f.putSetting(ctx, local.HealingKey(), report, record.Writer{Actor: "federation", Message: "healed from peers", Time: f.here.Now().UnixNano()})
	if fault.Is(err, fault.Exhausted) {
		return report, nil
	}
	return nil, err
}

// keepLate tries again to store such a report.
func (f *Healer) keepLate(ctx context.Context) error {
	unkept := f.Unkept()
	if unkept == nil {
		return nil
	}
	var kept *pb.Healing
	err := f.here.Read(func(r state.Reader) (err error) {
		kept, err = local.StoredHealing(r)
		return err
	})
	if err == nil && newer(unkept, kept) { // otherwise another node has healed the region since
		unkept, err = f.keepReport(ctx, unkept)
	} else {
		unkept = nil
	}
	if err == nil {
		f.mu.Lock()
		f.unkept = unkept
		f.mu.Unlock()
	}
	return err
}

// Unkept returns a report that could not be stored yet, or nil.
func (f *Healer) Unkept() *pb.Healing {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.unkept
}

// LastHealing returns the report of the last completed healing, or nil if there was none.
func (f *Healer) LastHealing(r state.Reader, row *record.Federation) (*pb.Healing, error) {
	report, err := local.StoredHealing(r)
	if unkept := f.Unkept(); newer(unkept, report) {
		return unkept, err
	}
	if underWay(report, row) {
		return nil, err
	}
	return report, err
}

// underWay reports whether a stored report belongs to a healing that is not complete, because its incarnation has not begun.
func underWay(report *pb.Healing, row *record.Federation) bool {
	return report != nil && row.Fence == record.FenceHealing && report.GetAt().AsTime().UnixNano() >= row.FencedAt
}

func newer(report, than *pb.Healing) bool {
	return report != nil && (than == nil || report.GetAt().AsTime().After(than.GetAt().AsTime()))
}

// maxReportBytes bounds the size of each list in a report.
const maxReportBytes = 64 << 10

// fitReport shortens the lists of a report to the size limit of a record. A last line says how many losses are left out.
func fitReport(report *pb.Healing) {
	report.KeptNames, _ = fit(report.KeptNames)
	for _, list := range []*[]string{&report.Unreachable, &report.Lost} {
		var rest int
		if *list, rest = fit(*list); rest > 0 {
			*list = append(*list, fmt.Sprintf("and %d more", rest))
		}
	}
}

// fit returns the lines that fit and the number of the others. Names can be any bytes, so it makes the lines valid UTF-8.
func fit(lines []string) (fitting []string, rest int) {
	left := maxReportBytes
	for i, line := range lines {
		line = strings.ToValidUTF8(line, "\uFFFD")
		if left -= len(line); left < 0 {
			return fitting, len(lines) - i
		}
		fitting = append(fitting, line)
	}
	return fitting, 0
}
