package load

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/internal/base/atomicfile"
	"supercluster/registry/plan"
)

// saveEvery is how often the demand is saved while the shares stay the same.
const saveEvery = 10 * time.Second

// saved describes the last write of Config.File.
type saved struct {
	loads    plan.Loads
	services int
	at       time.Time
	failed   bool
}

func encodeResult(loads plan.Loads, report *pb.LoadReport) ([]byte, error) {
	result := &pb.NodeLoad{Report: report}
	for k, l := range loads {
		result.Services = append(result.Services, messageOf(k, l))
	}
	return local.Encode(result)
}

// accept applies the result of a leader.
func (x *Exchange) accept(result *pb.NodeLoad) {
	loads := plan.Loads{}
	for _, s := range result.GetServices() {
		loads[keyOf(s)] = &plan.Load{Rate: s.GetRate(), Shares: s.GetShares(), Utilization: s.GetUtilization()}
	}
	x.set(loads, result.GetReport())
}

// restore applies the result that this node had when it stopped.
func (x *Exchange) restore() {
	result := &pb.NodeLoad{}
	data, err := os.ReadFile(x.cfg.File)
	if err == nil {
		err = proto.Unmarshal(data, result)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		x.cfg.Here.Log.Warn("cannot read the last shares of regions; they depend on health until clients report their load", "error", err)
	case len(result.GetReport().GetServices()) > 0:
		x.accept(result)
		x.saved.services = len(result.GetReport().GetServices())
	}
}

// save writes the current result if it has changed.
func (x *Exchange) save() {
	loads, report, _ := x.state()
	services := len(report.GetServices())
	same := maps.Equal(loads, x.saved.loads) && services == x.saved.services
	if x.cfg.File == "" || same && (services == 0 || time.Since(x.saved.at) < saveEvery) {
		return
	}
	data, err := encodeResult(loads, report)
	if err == nil {
		err = atomicfile.Write(x.cfg.File, data)
	}
	if err != nil && !x.saved.failed {
		x.cfg.Here.Log.Warn("cannot save the shares of regions for a restart", "error", err)
	}
	x.saved = saved{loads: loads, services: services, at: time.Now(), failed: err != nil}
}
