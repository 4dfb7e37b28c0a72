package native

import (
	"context"
	"slices"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// Webhooks delivers the events of webhooks. Package webhook implements it.
type Webhooks interface {
	Status(ctx context.Context, req *pb.ListWebhookStatusRequest) (*pb.ListWebhookStatusResponse, error)
	Test(ctx context.Context, req *pb.TestWebhookRequest) (*pb.TestWebhookResponse, error)
}

type webhookService struct {
	pb.UnimplementedWebhookServiceServer
	api *API
}

func (w webhookService) ListWebhookStatus(ctx context.Context, req *pb.ListWebhookStatusRequest) (*pb.ListWebhookStatusResponse, error) {
	ref := registry.RefTo(record.KindWebhook, req.GetTenant(), req.GetNamespace(), req.GetName())
	need := core.About(access.VerbList, ref)
	if ref.Name != "" {
		need = core.ListOne(ref)
	} else if req.GetAllowedOnly() {
		need = need.ForAnyName()
	}
	found, err := w.find(ctx, need, ref)
	if err != nil {
		return nil, err
	}
	if !found { // the leader may run a release without webhooks
		return &pb.ListWebhookStatusResponse{Node: w.api.cfg.Region.Status().Leader, Revision: w.api.cfg.Region.Freshness().Positions.Data}, nil
	}
	resp, err := w.api.cfg.Webhooks.Status(ctx, req)
	if err == nil && req.GetAllowedOnly() {
		resp.Webhooks = slices.DeleteFunc(resp.Webhooks, func(status *pb.WebhookStatus) bool {
			return !core.CallFrom(ctx).Principal.Allows(need.ForName(status.GetName()))
		})
	}
	return resp, err
}

func (w webhookService) TestWebhook(ctx context.Context, req *pb.TestWebhookRequest) (*pb.TestWebhookResponse, error) {
	ref := registry.RefTo(record.KindWebhook, req.GetTenant(), req.GetNamespace(), req.GetName())
	if _, err := w.find(ctx, core.About(access.VerbPut, ref), ref); err != nil {
		return nil, err
	}
	return w.api.cfg.Webhooks.Test(ctx, req)
}

// find authorizes a request, and reports whether the namespace has a webhook. If ref has a name,
// that webhook must exist.
func (w webhookService) find(ctx context.Context, need access.Request, ref registry.Ref) (found bool, err error) {
	if err := core.CallFrom(ctx).Decide(need); err != nil {
		return false, err
	}
	if err := w.api.core.Reads.CatchUp(ctx); err != nil {
		return false, err
	}
	v := w.api.cfg.Views.View()
	if _, err := v.Resolve("", ref.Tenant, ref.Namespace); err != nil {
		return false, err
	}
	for hook := range v.Webhooks(ref.NamespaceKey) {
		found = found || ref.Name == "" || ref.Name == hook.Message.GetName()
	}
	switch {
	case !found && ref.Name != "":
		return false, ref.Missing(0)
	case found && w.api.cfg.Webhooks == nil:
		return false, fault.New(fault.Unsupported, "this server does not deliver webhooks")
	}
	return found, nil
}
