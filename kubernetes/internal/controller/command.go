package controller

import (
	"cmp"
	"os"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"supercluster/internal/base/fault"
	"supercluster/kubernetes/internal/gateways"
	"supercluster/kubernetes/internal/inject"
	"supercluster/registry/valid"
	"supercluster/secrets/tlsfiles"
)

// settings are the flags of `run`.
type settings struct {
	inject.Config
	// name and namespace are those of the controller's Service and Lease.
	name, namespace string
	region, cluster string
	injectValue     string
	files           tlsfiles.Files
	tokenFile       string

	customResources     bool
	bindingRoles        []string
	gatewayAPI, ingress bool
	gatewayEnvoyImage   string
	gatewayPullSecrets  []string
	gatewayResources    corev1.ResourceRequirements
}

// owner identifies the controller in all regions of a federation.
func (s *settings) owner() string { return s.region + "/" + s.cluster }

// Command returns the command `run`.
func Command() *cobra.Command {
	var s settings
	var resources, gatewayResources string
	cmd := &cobra.Command{
		Use: "run", Short: "Inject sidecars, register the Services of labelled namespaces, and run gateways", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := yaml.UnmarshalStrict([]byte(resources), &s.Resources); err != nil {
				return fault.Field("--sidecar-resources", "%v", err)
			}
			if err := yaml.UnmarshalStrict([]byte(gatewayResources), &s.gatewayResources); err != nil {
				return fault.Field("--gateway-resources", "%v", err)
			}
			for _, name := range []string{"gateway-envoy-image", "gateway-image-pull-secret", "gateway-resources"} {
				if cmd.Flags().Changed(name) && !s.gatewayAPI && !s.ingress {
					return fault.Field("--"+name, "requires --gateway-api or --ingress")
				}
			}
			if err := s.validate(); err != nil {
				return err
			}
			resolver, _ := os.ReadFile(inject.ResolverFile) // without it, sidecars keep the name servers of their pods
			s.Nameservers = inject.NameserversIn(string(resolver))
			return run(cmd.Context(), &s)
		},
	}
	f := cmd.Flags()
	f.StringVar(&s.name, "name", "", "name of the controller's Service and Lease")
	f.StringVar(&s.namespace, "namespace", "", "Kubernetes namespace of the controller")
	f.StringVar(&s.region, "region", "", "name of the region")
	f.StringVar(&s.cluster, "cluster-name", "kubernetes", "name of the cluster's issuer in the region")
	f.StringVar(&s.Tenant, "tenant", "default", "tenant of the services")
	f.StringVar(&s.injectValue, "inject-value", "enabled", "value of the namespace label "+inject.Key)
	f.StringSliceVar(&s.Servers, "server", nil, "gRPC addresses of the servers, for the controller and the sidecars")
	f.StringVar(&s.files.CA, "ca", "", "file with the CA of the servers")
	f.StringVar(&s.files.Cert, "cert", "", "file with a client certificate")
	f.StringVar(&s.files.Key, "key", "", "file with the key of the client certificate")
	f.StringVar(&s.tokenFile, "token-file", "", "file with a token, instead of a client certificate")
	f.StringVar(&s.Image, "image", "", "image that contains supercluster")
	f.StringVar(&s.Engine, "sidecar-engine", inject.Envoy, "engine of the sidecars whose pods choose none: envoy or builtin")
	f.StringVar(&s.ProxyImage, "sidecar-image", "", "image that contains Envoy")
	f.StringVar(&resources, "sidecar-resources", "{}", "requests and limits of a sidecar, as JSON")
	f.BoolVar(&s.customResources, "custom-resources", false, "apply the custom resources of supercluster.io")
	f.StringSliceVar(&s.bindingRoles, "binding-role", nil, "roles that a WorkloadBinding can grant in its namespace")
	f.BoolVar(&s.gatewayAPI, "gateway-api", false, "serve the GatewayClasses whose controller is "+gateways.Name)
	f.BoolVar(&s.ingress, "ingress", false, "serve the IngressClasses whose controller is "+gateways.Name)
	f.StringVar(&s.gatewayEnvoyImage, "gateway-envoy-image", "", "image that contains Envoy, for gateways (default: --sidecar-image)")
	f.StringArrayVar(&s.gatewayPullSecrets, "gateway-image-pull-secret", nil, "image pull Secret in the namespace of each gateway; can be repeated")
	f.StringVar(&gatewayResources, "gateway-resources", `{"requests":{"cpu":"10m","memory":"64Mi"}}`, "requests and limits of a gateway's proxy, as JSON")
	return cmd
}

func (s *settings) validate() error {
	if s.Image == "" || s.ProxyImage == "" || len(s.Servers) == 0 || s.files.CA == "" {
		return fault.New(fault.Invalid, "--image, --sidecar-image, --server and --ca are required")
	}
	if (s.tokenFile == "") == (s.files.Cert == "") {
		return fault.New(fault.Invalid, "exactly one of --token-file and --cert is required")
	}
	for _, role := range s.bindingRoles {
		if !s.customResources {
			return fault.Field("--binding-role", "requires --custom-resources")
		}
		if err := valid.Label("--binding-role", role); err != nil {
			return err
		}
	}
	return cmp.Or(valid.Label("--name", s.name), valid.Label("--namespace", s.namespace), valid.Label("--region", s.region),
		valid.Label("--cluster-name", s.cluster), valid.Label("--tenant", s.Tenant), valid.Label("--inject-value", s.injectValue),
		s.CheckEngine("--sidecar-engine"), s.CheckResources("--sidecar-resources"),
		(&inject.Config{Resources: s.gatewayResources}).CheckResources("--gateway-resources"))
}
