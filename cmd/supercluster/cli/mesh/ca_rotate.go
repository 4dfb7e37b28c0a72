package mesh

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/inputfile"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/certs/pemtext"
)

const (
	chainFlag = "intermediate"
	keyFlag   = "intermediate-key"

	rotationPoll = 250 * time.Millisecond
	// rotationPatience is how long the wait continues while the region does not respond, and how long it
	// lasts before the command explains the delay.
	rotationPatience = 30 * time.Second
)

func caRotateCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rotate",
		Short: "Replace the workload CA without interrupting traffic",
		Long: `Publish a new self-signed CA, and wait until it is active. It becomes active when every connected proxy and every peer
has acknowledged its root, or after a day. The previous CA is trusted until its certificates have expired.

The region continues the rotation if this command is interrupted; run it again to resume waiting. --timeout applies to
each request.

To use an intermediate of your own root, sign the output of --csr and install the result with --intermediate. If you
generated the key yourself, add --intermediate-key. See docs/operations/mesh-ca.md.`,
		Example: `  supercluster mesh ca rotate
  supercluster mesh ca rotate --csr > mesh.csr
  supercluster mesh ca rotate --intermediate mesh-chain.pem
  supercluster mesh ca rotate --force --distrust -m "the key has leaked"`,
		Args: cli.Args(0, 0),
	}
	req, f := &pb.RotateMeshCARequest{}, cmd.Flags()
	f.BoolVar(&req.Csr, "csr", false, "prepare a key, and print a signing request for an intermediate certificate")
	f.Bool("self-signed", false, "publish a self-signed CA, which is the default without --intermediate")
	f.String(chainFlag, "", "PEM file with an intermediate certificate and its chain, including the root; - for standard input")
	f.String(keyFlag, "", "PEM file with the private key of --intermediate, unless --csr prepared it; - for standard input")
	f.BoolVar(&req.Force, "force", false, "activate the new CA at once; calls fail wherever its root is still missing")
	f.BoolVar(&req.Distrust, "distrust", false, "stop trusting retired CAs at once; starts a rotation only with --force")
	f.BoolVar(&req.Cancel, "cancel", false, "discard the published CA or, if there is none, the prepared key")
	noWait := f.Bool("no-wait", false, "return as soon as the new CA is published")
	message := cli.MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		if err := checkRotateFlags(cmd, req); err != nil {
			return err
		}
		if req.Certificate, err = readPEMFlag(a, cmd, chainFlag); err != nil {
			return err
		}
		if req.Key, err = readPEMFlag(a, cmd, keyFlag); err != nil {
			return err
		}
		req.Options = &pb.WriteOptions{Message: *message}
		return a.Connect(func(c *cli.Client) error {
			c.UseRequestID(cmd)
			return rotateCA(cmd.Context(), a, c, req, !*noWait)
		})
	}
	return cmd
}

func checkRotateFlags(cmd *cobra.Command, req *pb.RotateMeshCARequest) error {
	switch {
	case req.GetCancel():
		return cli.RejectFlags(cmd, "cannot be combined with --cancel",
			"csr", chainFlag, keyFlag, "self-signed", "force", "distrust", "no-wait")
	case req.GetCsr():
		return cli.RejectFlags(cmd, "cannot be combined with --csr", chainFlag, keyFlag, "self-signed", "force", "distrust", "no-wait")
	case req.GetDistrust() && !req.GetForce():
		return cli.RejectFlags(cmd, "cannot be combined with --distrust, unless --force is given",
			chainFlag, keyFlag, "self-signed", "no-wait")
	case cli.FlagIsSet(cmd, "self-signed"):
		return cli.RejectFlags(cmd, "cannot be combined with --self-signed", chainFlag, keyFlag)
	case !cli.FlagIsSet(cmd, chainFlag):
		return cmp.Or(cli.RejectFlags(cmd, "requires --"+chainFlag, keyFlag), checkClientCertificate(cmd))
	default:
		return nil
	}
}

// checkClientCertificate rejects a CA in --cert. The caller probably meant to install it, and would get a self-signed CA instead.
func checkClientCertificate(cmd *cobra.Command) error {
	if !cmd.Flags().Changed("cert") {
		return nil
	}
	path := cmd.Flag("cert").Value.String()
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
		return mayBeIntermediate("is not a regular file")
	}
	data, err := inputfile.ReadText(path)
	if err != nil {
		return mayBeIntermediate("cannot be read")
	}
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if first, err := x509.ParseCertificate(block.Bytes); err == nil {
			if first.IsCA {
				return mayBeIntermediate("is a CA")
			}
			return nil
		}
	}
	return mayBeIntermediate("contains no certificate")
}

func mayBeIntermediate(problem string) error {
	return fault.Field("--cert", "names your client certificate, but %s", problem).
		WithHint("install an intermediate with --intermediate and --intermediate-key, or add --self-signed")
}

// readPEMFlag returns the content of the file that a flag names. An empty file is an error, because an
// empty field requests a self-signed CA.
func readPEMFlag(a *cli.App, cmd *cobra.Command, flag string) (string, error) {
	if !cmd.Flags().Changed(flag) {
		return "", nil
	}
	path := cmd.Flag(flag).Value.String()
	data, err := a.ReadText(path)
	if err != nil {
		return "", err
	}
	text, err := pemtext.Repair(string(data))
	if err != nil {
		return "", fault.Field("--"+flag, "%s %v", path, err)
	}
	if !strings.Contains(text, "-----BEGIN ") {
		return "", fault.Field("--"+flag, "%s contains no PEM block", path)
	}
	return strings.ToValidUTF8(text, "?"), nil // comments may be in any encoding
}

func rotateCA(ctx context.Context, a *cli.App, c *cli.Client, req *pb.RotateMeshCARequest, wait bool) error {
	limited, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
	defer cancel()
	options, err := c.WriteOptions(limited, req.GetOptions().GetMessage())
	if err != nil {
		return err
	}
	req.Options = options
	resp, err := pb.NewMeshCAServiceClient(c.Conn).RotateMeshCA(limited, req)
	if err != nil {
		return err
	}
	if req.GetCsr() {
		return a.Print(resp, func(t *cli.Table) {
			for line := range strings.Lines(resp.GetCsr()) {
				t.Note("%s", strings.TrimSpace(line))
			}
		})
	}
	if wait && !req.GetCancel() && resp.GetId() != "" {
		if err := awaitActiveCA(ctx, a, c, resp); err != nil {
			return err
		}
	}
	return a.Print(resp, func(t *cli.Table) { showCA(t, resp.GetStatus()) })
}

// awaitActiveCA updates the status in a response until its CA signs.
func awaitActiveCA(ctx context.Context, a *cli.App, c *cli.Client, resp *pb.RotateMeshCAResponse) error {
	progress, outage := a.NewProgress(), a.NewOutage(c)
	defer progress.Clear()
	began, answered, explained := time.Now(), time.Now(), false
	for {
		all := resp.GetStatus().GetAuthorities()
		i := slices.IndexFunc(all, func(d *pb.Authority) bool { return d.GetId() == resp.GetId() })
		if i < 0 {
			return fault.New(fault.Conflict, "the workload CA %s was discarded before it became active", resp.GetId()).WithHint("see `supercluster mesh ca status`")
		}
		if all[i].GetState() != pb.AuthorityState_AUTHORITY_STATE_PUBLISHED {
			return nil
		}
		if missing := resp.GetStatus().GetWaitingFor(); len(missing) == 0 {
			progress.Show("CA %s is published; giving workloads time to load its root", resp.GetId())
		} else if !explained && time.Since(began) > rotationPatience {
			explained = true
			progress.Clear()
			a.Remark("still waiting for %s; the rotation continues without this command, and --force completes it", strings.Join(missing, ", "))
		} else {
			progress.Show("CA %s is published; waiting for %s", resp.GetId(), strings.Join(missing[:min(len(missing), 3)], ", "))
		}
		if !lifecycle.Sleep(ctx, min(rotationPoll+time.Since(began)/20, 5*time.Second)) {
			return ctx.Err()
		}
		limited, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
		status, err := pb.NewMeshCAServiceClient(c.Conn).GetMeshCA(limited, &pb.GetMeshCARequest{})
		cancel()
		if err == nil {
			outage.Reset()
			resp.Status, answered = status, time.Now()
		} else if progress.Clear(); !outage.Retry(ctx, err, answered.Add(max(rotationPatience, a.Flags.Timeout))) {
			a.Remark("the rotation continues; follow it with `supercluster mesh ca status`")
			return err
		}
	}
}
