package auditing

import (
	"context"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// methodName returns the spelling that entries use for a method, which may be given in any case and
// without its service. It returns an unknown name unchanged.
func methodName(given string) (name string, known bool) {
	if given == "" {
		return "", true
	}
	methods := []string{"AuditLog/Dropped", "AuditLog/Recovered", "AuditLog/Damaged", "rbac init", "rbac reset"}
	protoregistry.GlobalFiles.RangeFiles(func(file protoreflect.FileDescriptor) bool {
		for i := range file.Services().Len() {
			service := file.Services().Get(i)
			for j := range service.Methods().Len() {
				methods = append(methods, string(service.Name())+"/"+string(service.Methods().Get(j).Name()))
			}
		}
		return true
	})
	for _, full := range methods {
		for _, name := range []string{full, full[strings.IndexByte(full, '/')+1:]} {
			if strings.EqualFold(name, given) {
				return name, true
			}
		}
	}
	return given, false
}

// warnOfFilters explains an empty list. These are not errors, because the log also has entries of
// deleted tenants and of unknown methods.
func (l *lister) warnOfFilters(ctx context.Context) {
	if !l.knownMethod {
		l.app.Remark("warning: the API has no method %q; --method takes a name such as PutConfig", l.req.GetMethod())
	}
	if tenant := l.req.GetTenant(); tenant != "" && l.client != nil {
		ctx, cancel := context.WithTimeout(ctx, l.app.Flags.Timeout)
		defer cancel()
		_, err := pb.NewQuotaServiceClient(l.client.Conn).GetTenantQuota(ctx, &pb.GetTenantQuotaRequest{Tenant: tenant})
		if fault.Is(err, fault.NotFound) {
			l.app.Remark("warning: tenant %q does not exist", tenant)
		}
	}
}
