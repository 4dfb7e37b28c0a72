package diagnosis

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
)

// Report judges a survey and describes its members.
func Report(s *Survey) *pb.DiagnoseResponse {
	resp := &pb.DiagnoseResponse{Node: s.By, Time: timestamppb.New(s.Now)}
	for _, f := range Region(s) {
		resp.Findings = append(resp.Findings, &pb.DoctorFinding{Check: f.Check, Result: string(f.Result), Detail: f.Detail, Advice: f.Advice})
	}
	for _, n := range s.Nodes {
		m := &pb.MemberReport{
			Member: n.Member, Version: n.Status.GetVersion(), VersionLevel: n.Status.GetVersionLevel(),
			Started: n.Status.GetStarted(), Certificates: n.Status.GetCertificates(), Backup: n.Status.GetBackup(),
		}
		if free, ok := n.gauge(diskFree); ok {
			m.DiskFreeBytes = proto.Uint64(uint64(free))
		}
		if n.Err != nil {
			m.Error = n.Err.Error()
		} else if !n.Member.GetAlive() {
			m.Error = "it is not responding"
		}
		resp.Members = append(resp.Members, m)
	}
	return resp
}
