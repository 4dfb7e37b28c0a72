package core

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc/metadata"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// explainUnknownMethod replaces the error of a home that does not have a forwarded method yet.
func explainUnknownMethod(err error, home federation.Home) error {
	if fault.ReasonOf(err) != fault.UnknownMethod {
		return err
	}
	return fault.Wrap(fault.Unsupported, err, "region %q runs a version that does not support this call", home.Name).
		WithHint("upgrade that region")
}

// The rest of this file rejects the requests whose results the CLI of release 0.5.0 would misreport. Other clients are not affected.

const upgradeCLI = "upgrade the supercluster CLI on this machine to the version of the servers"

// fromPreviousCLI reports whether the caller is a CLI of release 0.5.0 or older. Later ones have their feature level in the user agent.
func fromPreviousCLI(ctx context.Context) bool {
	return slices.ContainsFunc(metadata.ValueFromIncomingContext(ctx, "user-agent"), func(agent string) bool {
		return strings.HasPrefix(agent, "supercluster-cli/") && !strings.Contains(agent, " level/")
	})
}

// CheckPreviousDeletion rejects the deletion of a secret, which that CLI would report as destroyed. It must run before the call is
// forwarded, which drops the user agent.
func CheckPreviousDeletion(ctx context.Context, request any) error {
	req, ok := request.(*pb.DeleteResourceRequest)
	if !ok {
		return nil
	}
	if kind, _ := registry.ResourceKind(req.GetKind()); kind != record.KindSecret || !fromPreviousCLI(ctx) {
		return nil
	}
	return fault.New(fault.Unsupported, "this CLI is too old to delete or destroy a whole secret; nothing was changed").
		WithHint("%s, then run `supercluster secret destroy NAME --yes`; `secret destroy NAME --version N` works with this CLI", upgradeCLI)
}

// CheckPreviousBackup rejects a backup of a feature level at which that CLI can neither read the stream nor ask for plaintext.
func CheckPreviousBackup(ctx context.Context, level uint32) error {
	if level < record.LevelSafeDefaults || !fromPreviousCLI(ctx) {
		return nil
	}
	return fault.New(fault.Unsupported, "this CLI is too old to back up a region that encrypts its backups; no backup was made").
		WithHint(upgradeCLI)
}
