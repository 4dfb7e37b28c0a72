package importing

import (
	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/migrate/kubernetes/gatewayapi"
)

const ingressHelp = `Report for each Ingress whether it would work unchanged with the Kubernetes controller, differ from ingress-nginx or be
closed, and why. The controller serves Ingresses as they are, so nothing is converted and --dry-run is required. No server
is contacted. See docs/migration/moving-from-ingress-nginx.md.

FILE is YAML or JSON with any number of objects or Lists, or - for the standard input. The Ingresses of each class are
judged together, as if that class were switched to the built-in proxy. Services, Secrets and ConfigMaps are checked if
the file has them, and otherwise count as valid.

The exit code is 0 if no Ingress is closed, 5 if one is closed in whole or in part, and 2 if the file cannot be read or
has no Ingress.`

func ingressCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "ingress FILE --dry-run", Short: "Check whether the Ingresses of ingress-nginx would work unchanged", Long: ingressHelp,
		Example: `  kubectl get ingress -A -o yaml > ingresses.yaml && supercluster import ingress ingresses.yaml --dry-run
  kubectl get ingress,services,secrets -A -o yaml | supercluster import ingress - --dry-run
  supercluster import ingress ingresses.yaml --dry-run -o json`,
		Args: cli.Args(1, 1),
	}
	dryRun := cmd.Flags().Bool("dry-run", false, "only report, and change nothing; required")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !*dryRun {
			return fault.Field("--dry-run", "is required, because Ingresses need no conversion").
				WithHint("to serve them, change their class; see docs/migration/moving-from-ingress-nginx.md")
		}
		if err := cli.RejectFlags(cmd, "cannot be used here, because the whole file is checked", "tenant", "namespace"); err != nil {
			return err
		}
		preview, err := previewIngresses(a, args[0])
		if err != nil {
			return err
		}
		report := ingressReportOf(preview)
		if err := a.PrintPlain(report, report.table()); err != nil || report.Summary.Closed == 0 {
			return err
		}
		return cli.Exit(fault.Conflict)
	}
	return cmd
}

func previewIngresses(a *cli.App, file string) (*gatewayapi.Preview, error) {
	data, err := a.ReadFile(file)
	if err != nil {
		return nil, err
	}
	if file == "-" {
		file = "standard input"
	}
	var manifests gatewayapi.Manifests
	if err := manifests.Add(file, data); err != nil {
		return nil, err
	}
	return gatewayapi.PreviewIngresses(file, &manifests)
}

// ingressReport is the output of `import ingress`.
type ingressReport struct {
	Ingresses []ingressVerdict `json:"ingresses"`
	// Assumed has the objects that the file lacks.
	Assumed []assumedObject `json:"assumed"`
	Summary struct {
		Unchanged int `json:"unchanged"`
		Differs   int `json:"differs"`
		Closed    int `json:"closed"`
	} `json:"summary"`
}

type ingressVerdict struct {
	Namespace string          `json:"namespace"`
	Name      string          `json:"name"`
	Class     string          `json:"class"`
	Verdict   string          `json:"verdict"`
	Reasons   []ingressReason `json:"reasons"`
}

type ingressReason struct {
	Reason  string `json:"reason"`
	Message string `json:"message"`
}

type assumedObject struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
}

func ingressReportOf(p *gatewayapi.Preview) *ingressReport {
	r := &ingressReport{Assumed: []assumedObject{}}
	for _, in := range p.Ingresses {
		v := ingressVerdict{Namespace: in.Ingress.Namespace, Name: in.Ingress.Name, Class: in.Class, Reasons: []ingressReason{}}
		switch in.Verdict {
		case gatewayapi.IngressUnchanged:
			v.Verdict = "unchanged"
			r.Summary.Unchanged++
		case gatewayapi.IngressDiffers:
			v.Verdict = "differs"
			r.Summary.Differs++
		case gatewayapi.IngressClosed:
			v.Verdict = "closed"
			r.Summary.Closed++
		}
		for _, w := range in.Reasons {
			v.Reasons = append(v.Reasons, ingressReason{w.Reason, w.Message})
		}
		r.Ingresses = append(r.Ingresses, v)
	}
	for _, o := range p.Assumed {
		r.Assumed = append(r.Assumed, assumedObject{o.Kind, o.Namespace, o.Name})
	}
	return r
}

func (r *ingressReport) table() *cli.Table {
	t := &cli.Table{Header: []string{"NAMESPACE", "NAME", "CLASS", "VERDICT", "REASON"}}
	for _, v := range r.Ingresses {
		if len(v.Reasons) == 0 {
			t.Add(v.Namespace, v.Name, cli.OrDash(v.Class), v.Verdict, "-")
		}
		for _, why := range v.Reasons {
			t.Add(v.Namespace, v.Name, cli.OrDash(v.Class), v.Verdict, why.Message)
		}
	}
	t.Note("\nUnchanged: %d. Different: %d. Closed: %d.", r.Summary.Unchanged, r.Summary.Differs, r.Summary.Closed)
	if len(r.Assumed) > 0 {
		t.Note("Assumed to be valid: %s that the file lacks. -o json has the list.", cli.CountText(len(r.Assumed), "referenced object"))
	}
	t.Note("The ConfigMap of ingress-nginx is not checked. For the defaults that differ, see docs/kubernetes/ingress.md.")
	return t
}
