package importing

import (
	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/migrate/conversion"
	"supercluster/migrate/gatewayapi"
)

func gatewayAPICommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "gateway-api FILE --out DIR", Short: "Convert Kubernetes Gateway API manifests to gateways",
		Long: `Convert Gateway, HTTPRoute and GRPCRoute manifests to gateways, routes, services and policies. FILE is YAML or JSON with
any number of objects or Lists, or a directory of such files. Include the Services, ReferenceGrants and policies that
they depend on. A single Gateway becomes the gateway "imported"; several keep their names. The instances come from a
Kubernetes discovery provider. See docs/migration/import-gateway-api.md.`,
		Example: `  kubectl get gateways,httproutes,grpcroutes,referencegrants,services -A -o yaml > all.yaml && supercluster import gateway-api all.yaml --out gateway
  supercluster import gateway-api routes.yaml --out gateway && supercluster apply -f gateway
  supercluster import gateway-api manifests/ --qualify-names --out gateway --report markdown > report.md`,
	}
	qualify := cmd.Flags().Bool("qualify-names", false, "name each service NAME-NAMESPACE, for a discovery provider with qualify_names")
	return convertCommand(a, func(file string, o conversion.Options) (*conversion.Result, error) {
		if *qualify {
			return gatewayapi.ImportQualified(file, o)
		}
		return gatewayapi.Import(file, o)
	}, cmd)
}
