package setup

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/config"

	"supercluster/internal/base/fault"
)

const timeout = 2 * time.Minute

// Command returns the command `setup`.
func Command() *cobra.Command {
	var j job
	var certificates []string
	cmd := &cobra.Command{Use: "setup", Short: "Create the keys of a Helm release, and issue or renew its certificates", Args: cobra.NoArgs}
	f := cmd.Flags()
	f.StringVar(&j.namespace, "namespace", "", "Kubernetes namespace of the release")
	f.StringVar(&j.release, "release", "", "name of the release")
	f.StringVar(&j.region, "region", "", "name of the region")
	f.StringVar(&j.caSecret, "ca", "", "Secret for the CA")
	f.StringVar(&j.keySecret, "key", "", "Secret for the secrets key")
	f.StringVar(&j.identitySecret, "identity", "", "Secret for the region identity")
	f.StringVar(&j.droppedKey, "dropped-key", "", "Secret that the servers will not mount; fail if it has a generated key")
	f.StringArrayVar(&certificates, "certificate", nil, "certificate to issue, as SECRET=NAME,NAME; can be repeated")
	f.DurationVar(&j.lifetime, "lifetime", year, "lifetime of the certificates, which are renewed after half of it")
	f.BoolVar(&j.restore, "restore", false, "the release starts from a backup, so the secrets key and the identity must exist")
	f.BoolVar(&j.renew, "renew", false, "create no Secret, and fail if a CA expires within 180 days")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := j.parse(certificates); err != nil {
			return err
		}
		settings, err := config.GetConfig()
		if err == nil {
			settings.Timeout = timeout
			j.cluster, err = client.New(settings, client.Options{})
		}
		if err != nil {
			return fault.Wrap(fault.Unavailable, err, "cannot connect to Kubernetes")
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), timeout)
		defer cancel()
		j.now, j.out = time.Now(), cmd.OutOrStdout()
		return j.run(ctx)
	}
	return cmd
}

// parse checks the flags, and adds the values of --certificate to j.
func (j *job) parse(certificates []string) error {
	switch {
	case j.namespace == "" || j.release == "" || j.region == "":
		return fault.New(fault.Invalid, "--namespace, --release and --region are required")
	case j.lifetime < 24*time.Hour:
		return fault.Field("--lifetime", "must be at least 24h")
	case len(certificates) > 0 && j.caSecret == "":
		return fault.Field("--certificate", "requires --ca")
	}
	for _, text := range certificates {
		secret, names, _ := strings.Cut(text, "=")
		if secret == "" || names == "" {
			return fault.Field("--certificate", "%q does not have the form SECRET=NAME,NAME", text)
		}
		j.certificates = append(j.certificates, certificate{secret: secret, names: strings.Split(names, ",")})
	}
	return nil
}
