package importing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/migrate/vault"
	"supercluster/node/config"
	"supercluster/registry/access"
	"supercluster/registry/secretspec"
)

const maxConcurrency = 64

const vaultHelp = `Copy the secrets of Vault's KV mounts (versions 1 and 2), and print a report. Vault is not changed.

A PATH is a mount, a folder or a secret, as for ` + "`vault kv get`" + `. Without one, all KV mounts are copied. secret/db/main
becomes db/main, and the secrets of other mounts keep their mount as a prefix. Those mounts are enabled in
the Vault API, so that applications keep their paths.

Like the vault command, it reads VAULT_ADDR, VAULT_TOKEN or ~/.vault-token, VAULT_NAMESPACE, VAULT_CACERT and the other
TLS variables. --server, --token and the other global flags refer to SuperCluster.

With --logins-to, it also copies the exportable transit keys, the settings of mounts, the policies, and the JWT, Kubernetes
and AppRole methods with their roles. It compares what each role can do here and in Vault. A role that would gain access
fails, and is left out or disabled. A role also fails if the Vault token cannot read all that restricts it. Once roles
have been imported, so does every new value, with or without --logins-to. --force accepts what could not be verified.

--verify repeats the comparisons and writes nothing. Its exit code is 5 if anything differs, and 3 if a role is unverified.

Repeating the command copies only what has changed. Without --overwrite, it does not replace a value that it did
not write, or bring back a policy, method or role that was deleted here. The exit code is not 0 if an item failed.`

func vaultCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "vault [PATH]...", Short: "Copy secrets from the KV mounts of a Vault server", Long: vaultHelp,
		Example: `  supercluster import vault --dry-run
  supercluster import vault --vault-addr https://vault.example.com:8200 --all-versions
  supercluster import vault --logins-to https://supercluster.example.com:8200
  supercluster import vault --logins-to https://supercluster.example.com:8200 --verify
  supercluster import vault secret/shop legacy -t shop -o json`,
		Args: cli.Args(0, -1), ValidArgsFunction: cobra.NoFileCompletions,
	}
	var (
		settings vault.Settings
		options  vault.Options
	)
	f := cmd.Flags()
	f.StringVar(&settings.Address, "vault-addr", "", "URL of Vault (default VAULT_ADDR)")
	f.StringVar(&settings.Namespace, "vault-namespace", "", "namespace in Vault (default VAULT_NAMESPACE)")
	f.StringVar(&settings.CACert, "vault-cacert", "", "PEM file of the CA that issued Vault's certificate (default VAULT_CACERT)")
	tokenFile := f.String("vault-token-file", "", "file that contains the Vault token, or - for standard input (default VAULT_TOKEN, then ~/.vault-token)")
	f.StringVar(&options.RootMount, "root-mount", "secret", "mount whose path is left out of the names; empty to keep the path of every mount")
	f.StringVar(&options.Prefix, "prefix", "", "folder to put all secrets in, such as imported/")
	f.BoolVar(&options.AllVersions, "all-versions", false, "copy every readable version, not only the current one")
	f.BoolVar(&options.Overwrite, "overwrite", false, "add a version even if the current one was not imported from the same path")
	f.BoolVar(&options.Force, "force", false, "write values and roles even if their access cannot be compared with that in Vault")
	f.BoolVar(&options.DryRun, "dry-run", false, "read and compare everything, but write nothing")
	loginsTo := f.String("logins-to", "",
		"URL of SuperCluster's Vault API, to also copy policies, login methods, their roles and transit keys")
	f.BoolVar(&options.Verify, "verify", false, "only compare both sides, and fail if they differ")
	f.IntVar(&options.Concurrency, "concurrency", 8, "number of secrets to copy at a time, at most 64")
	cmd.RunE = func(cmd *cobra.Command, paths []string) (err error) {
		if options.Concurrency < 1 || options.Concurrency > maxConcurrency {
			return fault.Field("--concurrency", "must be between 1 and %d", maxConcurrency)
		}
		if options.Verify {
			if err := cli.RejectFlags(cmd, "cannot be used with --verify, which only compares", "overwrite", "dry-run", "force"); err != nil {
				return err
			}
		}
		if options.Prefix != "" {
			if err := secretspec.Name("--prefix", strings.TrimSuffix(options.Prefix, "/")); err != nil {
				return err
			}
		}
		if settings.CACert, err = config.Path(settings.CACert); err != nil {
			return err
		}
		if settings.Token, err = vaultToken(a, *tokenFile); err != nil {
			return err
		}
		if *loginsTo != "" {
			if options.Logins, err = vaultListener(cmd.Context(), a, *loginsTo, &options); err != nil {
				return err
			}
		}
		settings.Timeout, options.Paths, options.Progress = a.Flags.Timeout, paths, progress(a, "secret")
		return importVault(cmd.Context(), a, settings, options)
	}
	return cmd
}

// vaultToken returns the token from a file, VAULT_TOKEN, or the file that `vault login` writes.
func vaultToken(a *cli.App, file string) (string, error) {
	if file == "" {
		if token := strings.TrimSpace(a.Getenv("VAULT_TOKEN")); token != "" {
			return token, nil
		}
		home := a.Getenv("HOME")
		file = filepath.Join(home, ".vault-token")
		if _, err := os.Stat(file); home == "" || errors.Is(err, fs.ErrNotExist) {
			if a.Getenv("VAULT_AGENT_ADDR") != "" { // the agent adds its own token
				return "", nil
			}
			return "", fault.New(fault.Unauthenticated, "there is no Vault token").WithHint("run `vault login`, set VAULT_TOKEN, or specify --vault-token-file")
		}
	}
	file, err := config.Path(file)
	if err != nil {
		return "", err
	}
	text, err := a.ReadLines(file)
	if errors.Is(err, fs.ErrNotExist) { // the name may be a token
		return "", fault.Field("--vault-token-file", "the file does not exist")
	}
	if text = strings.TrimSpace(text); err == nil && text == "" {
		return "", fault.New(fault.Invalid, "the file with the Vault token is empty")
	}
	return text, err
}

func importVault(ctx context.Context, a *cli.App, settings vault.Settings, options vault.Options) error {
	source, err := vault.NewSource(settings)
	if err != nil {
		return err
	}
	defer source.Close()
	return a.Connect(func(c *cli.Client) error {
		check, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
		defer cancel()
		if err := c.CheckScope(check, cmp.Or(c.Tenant, "default")); err != nil {
			return err
		}
		if options.Logins != nil {
			options.Logins.Namespace = vaultNamespace(c)
		}
		report, err := vault.Import(ctx, source, vault.Target{
			Conn: c.Writes, Tenant: c.Tenant, Namespace: c.Namespace, Timeout: a.Flags.Timeout, PrepareWrite: c.Conn.PrepareWrite,
			MayReveal: func(ctx context.Context, name string) bool {
				return c.May(ctx, access.VerbReveal, "secret", c.Tenant, c.Namespace, name)
			},
			MayPut: func(ctx context.Context, name string) bool {
				return c.May(ctx, access.VerbPut, "secret", c.Tenant, c.Namespace, name)
			},
			MayDelete: func(ctx context.Context, name string) bool {
				return c.May(ctx, access.VerbDelete, "secret", c.Tenant, c.Namespace, name)
			},
		}, options)
		if report == nil {
			return err
		}
		if report.DryRun && err == nil {
			err = checkQuota(ctx, a, c, vaultGrowth(report))
		}
		for _, w := range report.Warnings {
			a.Remark("warning: %s", w)
		}
		table := vaultTable(report)
		if options.Logins == nil && len(options.Paths) == 0 && !options.Verify {
			table.Note("policies and login roles were left in Vault; --logins-to copies them")
			if slices.ContainsFunc(report.OtherMounts, func(m vault.OtherMount) bool { return m.Type == "transit" }) {
				table.Note("--logins-to also copies exportable transit keys")
			}
		}
		return cmp.Or(a.PrintPlain(report, table), err)
	})
}

func vaultGrowth(r *vault.Report) (g growth) {
	for _, item := range r.Items {
		if item.New {
			g.entries++
		}
	}
	return g
}

func vaultTable(r *vault.Report) *cli.Table {
	t := &cli.Table{Header: []string{"SOURCE", "NAME", "RESULT", "VERSIONS", "REASON"}}
	copied, verified, created := vault.Copied, 0, false
	if r.DryRun {
		copied = "to copy"
	}
	for _, item := range r.Items {
		if item.Result == vault.Copied {
			item.Result = copied
		}
		if item.New {
			item.Reason, created = strings.TrimSuffix("new here; "+item.Reason, "; "), true
		}
		if item.Verified {
			verified++
		}
		t.Add(item.Source, cli.OrDash(item.Name), item.Result, fmt.Sprint(item.Versions), item.Reason)
	}
	t.Note("")
	if r.Unverified > 0 {
		t.Note("roles that are unverified, and may allow more than in Vault: %d", r.Unverified)
	}
	if r.VerifyOnly {
		t.Note("%d unchanged, %d different, %d skipped, %d failed; nothing was written", r.Unchanged, r.Different, r.Skipped, r.Failed)
		return t
	}
	for _, m := range r.Mounts {
		t.Note("%s %s as KV version %d", map[bool]string{false: "the Vault API serves", true: "the Vault API would serve"}[r.DryRun], m.Path, m.Version)
	}
	for _, m := range r.OtherMounts {
		t.Note("not a KV mount, left in Vault: %s (%s)", m.Path, m.Type)
	}
	if created {
		t.Note("a secret that was destroyed here counts as new; to keep one out, use `supercluster secret delete` instead")
	}
	t.Note("%d %s, %d unchanged, %d skipped, %d failed; %d verified by reading back", r.Copied, copied, r.Unchanged, r.Skipped, r.Failed, verified)
	if r.DryRun {
		t.Note("dry run: nothing was written")
	}
	return t
}
