package operate

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/secrets/tlsfiles"
)

const (
	day          = 24 * time.Hour
	caLifetime   = 10 * 365 * day
	leafLifetime = 365 * day
)

// TLSCommand returns the `tls` command.
func TLSCommand(a *cli.App) *cobra.Command {
	return cli.Group("tls", "Create a CA and issue certificates for nodes, operators and proxies, without contacting a server",
		"  supercluster tls ca --out ./tls\n  supercluster tls issue n1 --host 10.0.0.1 --out ./tls",
		tlsCACommand(a), tlsIssueCommand(a))
}

func tlsCACommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "ca", Short: "Create a CA: the public ca.pem and the signing key ca.key",
		Long: `Create a CA for the nodes and clients of a region and write it to a directory. Use ca.pem for tls.client-ca and --ca.
ca.key is readable only by its owner. Anyone who has ca.key can issue a certificate for any identity, and no server
needs it, so store it elsewhere. Regions can share a CA. Existing files are never overwritten.`,
		Example: "  supercluster tls ca --out ./tls", Args: cli.Args(0, 0),
	}
	out := outFlag(cmd)
	lifetime := cmd.Flags().Duration("lifetime", caLifetime, "validity period of the CA")
	cmd.RunE = func(*cobra.Command, []string) error {
		if err := checkMaking(a, *lifetime); err != nil {
			return err
		}
		pair, err := tlsfiles.NewAuthority(*lifetime, time.Now())
		if err != nil {
			return err
		}
		made := filesIn(*out, "ca")
		if err := pair.Write(made.Cert, made.Key, false); err != nil {
			return orHint(err, "a CA is created only once: use `supercluster tls issue` to issue certificates from it")
		}
		return printMade(a, pair, madeFiles{Cert: made.Cert, Key: made.Key})
	}
	return cmd
}

// issueFlags are the flags of `tls issue`.
type issueFlags struct {
	out, from *string
	hosts     []string
	lifetime  time.Duration
	renew     bool
}

func tlsIssueCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "issue NAME", Short: "Issue a certificate for a node, an operator, a reader or a proxy",
		Long: `Issue a certificate and write it to NAME.pem. Its key is written to NAME.key, readable only by its owner.

NAME is the identity that a server's configuration lists under operators, readers or proxies: a host name, email address
or URI. A node's certificate must include its host from members, as NAME or --host. Add a --host for every other name
that clients use to reach the node.

--renew replaces the files of NAME with a certificate for the same names, unless --host specifies others. A server loads
the new files within a minute, or immediately on SIGHUP.`,
		Example: `  supercluster tls issue n1 --host 10.0.0.1 --host n1.example.org --out ./tls   # a node
  supercluster tls issue ops.example.org --out ./tls                            # operators: [ops.example.org]
  supercluster tls issue n1 --out ./tls --renew`,
		Args: cli.Args(1, 1),
	}
	var f issueFlags
	f.out = outFlag(cmd)
	f.from = cmd.Flags().String("from", "", "directory that contains ca.pem and ca.key (defaults to --out)")
	cmd.Flags().StringSliceVar(&f.hosts, "host", nil, "additional host name or IP address for the certificate; can be repeated")
	cmd.Flags().DurationVar(&f.lifetime, "lifetime", leafLifetime, "validity period of the certificate, limited by the CA's expiry")
	cmd.Flags().BoolVar(&f.renew, "renew", false, "replace the existing files of NAME")
	cmd.RunE = func(_ *cobra.Command, args []string) error { return issueCertificate(a, args[0], &f) }
	return cmd
}

func issueCertificate(a *cli.App, name string, f *issueFlags) error {
	if err := checkMaking(a, f.lifetime); err != nil {
		return err
	}
	if name == "" || strings.EqualFold(name, "ca") { // some file systems take CA.key for ca.key
		return fault.New(fault.Invalid, "%q cannot be used as a certificate name", name).WithHint("ca.pem and ca.key are reserved for the CA")
	}
	now := time.Now()
	from := filesIn(cmp.Or(*f.from, *f.out), "ca")
	ca, err := tlsfiles.LoadAuthority(from.Cert, from.Key, now)
	if err != nil {
		return err
	}
	made := filesIn(*f.out, fileName(name))
	names := append([]string{name}, f.hosts...)
	if f.renew {
		old, err := tlsfiles.NamesOf(made.Cert, name)
		if err != nil {
			return orHint(err, "omit --renew to issue the first certificate")
		}
		if len(f.hosts) == 0 {
			names = append(names, old...)
		}
	}
	pair, err := ca.Issue(names, f.lifetime, now)
	if err != nil {
		return err
	}
	if err := pair.Write(made.Cert, made.Key, f.renew); err != nil {
		return orHint(err, "use --renew to replace it")
	}
	if now.Add(f.lifetime).Sub(pair.Leaf.NotAfter) > time.Second { // certificates know no fractions
		a.Remark("warning: the certificate expires when its CA does; replace the CA before then")
	}
	return printMade(a, pair, madeFiles{Cert: made.Cert, Key: made.Key, CA: from.Cert})
}

func outFlag(cmd *cobra.Command) *string {
	return cmd.Flags().String("out", ".", "directory for the files; created if missing")
}

func checkMaking(a *cli.App, lifetime time.Duration) error {
	if lifetime <= 0 {
		return fault.Field("--lifetime", "must be positive, got %v: use a duration such as 8760h (one year)", lifetime)
	}
	return a.CheckOutput()
}

func filesIn(dir, name string) tlsfiles.Files {
	return tlsfiles.Files{Cert: filepath.Join(dir, name+".pem"), Key: filepath.Join(dir, name+".key")}
}

// fileName is a name as part of a path: a URI has slashes, and a shell takes * for other names.
func fileName(name string) string {
	return strings.NewReplacer("://", "_", "/", "_", ":", "_", "*", "_").Replace(name)
}

// madeFiles are the paths that were written, and of the CA that signed.
type madeFiles struct {
	Cert string `json:"cert"`
	Key  string `json:"key"`
	CA   string `json:"ca,omitempty"`
}

// madeCertificate is what `tls` prints. No private key is in it.
type madeCertificate struct {
	Names       []string  `json:"names"`
	NotAfter    time.Time `json:"not_after"`
	Fingerprint string    `json:"fingerprint"`
	Files       madeFiles `json:"files"`
}

func printMade(a *cli.App, pair tlsfiles.Pair, files madeFiles) error {
	sum := sha256.Sum256(pair.Leaf.Raw)
	made := madeCertificate{
		Names: tlsfiles.Names(pair.Leaf), NotAfter: pair.Leaf.NotAfter.UTC(), Fingerprint: hex.EncodeToString(sum[:]), Files: files,
	}
	var t cli.Table
	if pair.Leaf.IsCA {
		made.Names = []string{}
		t.Add("CA", pair.Leaf.Subject.CommonName)
	} else {
		t.Add("names", strings.Join(made.Names, ", "))
	}
	t.Add("until", made.NotAfter.Format(time.RFC3339))
	t.Add("written", files.Cert)
	t.Add("written", files.Key+" (secret)")
	return a.PrintPlain(made, &t)
}

// orHint adds what to do to an error that does not say it.
func orHint(err error, hint string) error {
	if e, ok := fault.As(err); ok && e.Hint == "" && (e.Kind == fault.Exists || errors.Is(err, fs.ErrNotExist)) {
		return e.WithHint("%s", hint)
	}
	return err
}
