package native

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/api/core"
	"supercluster/api/diagnosis"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/rpc"
	"supercluster/federation/readiness"
	"supercluster/federation/readiness/readinessapi"
	"supercluster/internal/base/election"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
)

// doctorService runs the region checks of `supercluster doctor`.
type doctorService struct {
	pb.UnimplementedDoctorServiceServer
	api *API
}

// Diagnose requires the permissions of the calls that a survey replaces. Only the state of the
// federation is optional: without it, the checks of other regions are skipped.
func (d doctorService) Diagnose(ctx context.Context, _ *pb.DiagnoseRequest) (*pb.DiagnoseResponse, error) {
	c := core.CallFrom(ctx)
	for _, verb := range []access.Verb{access.VerbGet, access.VerbList} {
		if err := c.Decide(access.Request{Verb: verb, Kind: access.KindCluster}); err != nil {
			return nil, err
		}
	}
	shared, err := d.api.surveyor.Survey(ctx)
	if err != nil {
		return nil, err
	}
	survey := *shared
	if !c.Principal.Allows(access.Request{Verb: access.VerbGet, Kind: access.KindFederation}) {
		survey.Federation = nil
		survey.FederationErr = fault.New(fault.Denied, "this check requires the permission `get federation`")
	}
	return diagnosis.Report(&survey), nil
}

// HandleSurvey serves noderpc.Survey.
func (api *API) HandleSurvey(ctx context.Context, from string, payload []byte) ([]byte, error) {
	return api.surveyor.Handle(ctx, from, payload)
}

func (api *API) newSurveyor() *diagnosis.Surveyor {
	cluster := clusterService{api: api}
	return diagnosis.NewSurveyor(diagnosis.Sources{
		Node: api.cfg.Node, Own: cluster.ownStatus, Metrics: api.cfg.Metrics, Federation: api.surveyFederation,
		ElectionTimeout: election.Of(api.cfg.Region).Duration(),
		Call: func(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error) {
			return api.cfg.Region.Call(ctx, node, method, payload)
		},
		Status: func(ctx context.Context) (*pb.GetStatusResponse, error) {
			return cluster.GetStatus(asSurveyor(ctx), &pb.GetStatusRequest{})
		},
		Members: func(ctx context.Context) (*pb.ListMembersResponse, error) {
			return cluster.ListMembers(asSurveyor(ctx), &pb.ListMembersRequest{})
		},
		Schedules: func(ctx context.Context) (*pb.ListScheduleStatusResponse, error) {
			return backupService{api: api}.ListScheduleStatus(asSurveyor(ctx), &pb.ListScheduleStatusRequest{})
		},
	})
}

// asSurveyor replaces the caller with a region-wide reader, because callers share a survey.
func asSurveyor(ctx context.Context) context.Context {
	reader := access.Principal{Name: "doctor", Role: access.RoleReader}
	return core.WithCall(ctx, &core.Call{Caller: &core.Caller{Principal: reader, Began: time.Now()}})
}

// surveyFederation differs from GetFederation if the leader does not respond: a follower has no
// links, so its own state would show every link as down.
func (api *API) surveyFederation(ctx context.Context) (*pb.GetFederationResponse, error) {
	c, fed, err := federationService{api: api}.begin(asSurveyor(ctx), access.Request{Verb: access.VerbGet, Kind: access.KindFederation})
	if err != nil {
		return nil, err
	}
	if api.cfg.Region.Status().Leader != "" {
		c.Method = pb.FederationService_GetFederation_FullMethodName
		resp := &pb.GetFederationResponse{}
		if asked, err := api.askLeader(ctx, c, &pb.GetFederationRequest{}, resp); asked || err != nil {
			return resp, err
		}
	}
	return fed.Status(ctx)
}

// ownStatus is the part of the status that a survey needs from every node.
func (k clusterService) ownStatus() *pb.GetStatusResponse {
	status := k.basicStatus()
	status.VersionLevel, status.Started = k.api.cfg.Region.Status().VersionLevel, timestamppb.New(k.api.started)
	status.Certificates, status.Backup = k.certificates(), k.api.backups.status()
	status.Secrets = k.secretsStatus(asSurveyor(context.Background()), true)
	return status
}

func (api *API) readinessService() rpc.Service {
	peers, _ := api.cfg.Federation.(readiness.Federation)
	reporter := readiness.Reporter{Views: api.cfg.Views, Region: api.cfg.Region, Schedules: api.cfg.Schedules, Federation: peers}
	group, _ := api.cfg.Survival.(readinessapi.Group)
	return (&readinessapi.Service{Reporter: reporter, Group: group, AskLeader: api.askLeaderIfThere}).Describe()
}
