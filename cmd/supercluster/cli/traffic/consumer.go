package traffic

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

const (
	// keyPrefix lets scanners for leaked secrets recognize our keys.
	keyPrefix = "sck_"
	// minKey is the least length of an imported key. Its hash is fast, so a short one could be guessed from it.
	minKey = 16
)

// ConsumerCommand returns the `consumer` command.
func ConsumerCommand(a *cli.App) *cobra.Command {
	keys := cli.Group("key", "Manage the API keys of a consumer", "  supercluster consumer key add alice\n  supercluster consumer key delete alice key-1",
		keyAddCommand(a), keyDeleteCommand(a))
	return cli.Group("consumer", "Manage API consumers and their keys, passwords and plans",
		"  supercluster consumer key add alice --plan gold\n  supercluster get consumer alice -o yaml\n  supercluster delete consumer alice",
		keys, consumerSetCommand(a), passwordCommand(a), consumerImportCommand(a))
}

// changeConsumer reads a consumer, or with create begins a new one, and writes what change makes of it unless it was written meanwhile.
func changeConsumer(ctx context.Context, c *cli.Client, name, message string, create bool, change func(*pb.Consumer) error) (*pb.PutResourceResponse, error) {
	got, err := c.Resources.GetResource(ctx, &pb.GetResourceRequest{
		Kind: "consumer", Tenant: c.Tenant, Namespace: c.Namespace, Name: name, Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_HOME, Forward: true},
	})
	missing := fault.Is(err, fault.NotFound)
	if err != nil && (!missing || !create) {
		return nil, err
	}
	m := cmp.Or(got.GetResource().GetConsumer(), &pb.Consumer{Tenant: c.Tenant, Namespace: c.Namespace, Name: name})
	req := &pb.PutResourceRequest{Resource: &pb.Resource{Value: &pb.Resource_Consumer{Consumer: m}}, CreateOnly: missing, ExpectRevision: m.GetSource().GetRevision()}
	m.Meta, m.Source = nil, nil
	if err := change(m); err != nil {
		return nil, err
	}
	if req.Options, err = c.PartOptions(ctx, message, m); err != nil { // by content: a new key under an old id would be shown and not stored
		return nil, err
	}
	return c.Resources.PutResource(ctx, req)
}

// editConsumer runs a command that changes one consumer.
func editConsumer(a *cli.App, cmd *cobra.Command, name, message string, create bool, change func(*pb.Consumer) error) error {
	return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
		r, err := changeConsumer(ctx, c, name, message, create, change)
		if err != nil {
			return err
		}
		return a.Print(r, func(t *cli.Table) { t.Note("consumer %s: revision %s", name, cli.WrittenAt(r.GetHeader())) })
	})
}

func keyAddCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "add CONSUMER", Short: "Generate an API key and print it once, creating the consumer if needed",
		Long: "Generate an API key and print it once. Only its hash is sent to the server. The consumer is created if needed, and its\nother keys remain valid.",
		Example: "  supercluster consumer key add alice --plan gold\n  supercluster consumer key add alice --name ci --lifetime 2160h\n" +
			"  supercluster consumer key add alice -f old-key.txt",
		Args: cli.Args(1, 1),
	}
	k, f, message := &pb.ConsumerKey{}, cmd.Flags(), cli.MessageFlag(cmd)
	f.StringVar(&k.Name, "name", "", "name of the key (default key-1, key-2 and so on)")
	plan := f.String("plan", "", "also set the consumer's plan; empty for no plan")
	life := f.Duration("lifetime", 0, "validity period of the key (by default it never expires)")
	file := f.StringP("file", "f", "", "import an existing key from this file, or - for standard input")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if f.Changed("lifetime") && *life < time.Second {
			return fault.Field("--lifetime", "must be at least one second").WithHint("specify a duration such as 720h")
		}
		if *life > 0 {
			k.Expires = timestamppb.New(time.Now().Add(*life).Truncate(time.Second))
		}
		add := func(m *pb.Consumer) error {
			k.Name = cmp.Or(k.GetName(), nextKeyName(m))
			if m.Keys = append(m.Keys, k); f.Changed("plan") {
				m.Plan = *plan
			}
			return nil
		}
		if *file == "" {
			return addNewKey(a, cmd, args[0], *message, k, add)
		}
		key, err := readSecret(a, *file)
		if err != nil {
			return err
		}
		if key = strings.TrimSpace(key); len(key) < minKey {
			return fault.Field("--file", "contains a key shorter than %d characters, which could be guessed", minKey).WithHint("omit --file to generate a key")
		}
		k.Hash = registry.HashKey(key)
		return editConsumer(a, cmd, args[0], *message, true, add)
	}
	return cmd
}

// addNewKey prints the key alone to the standard output, for scripts.
func addNewKey(a *cli.App, cmd *cobra.Command, name, message string, k *pb.ConsumerKey, add func(*pb.Consumer) error) error {
	key := keyPrefix + rand.Text() + rand.Text()
	k.Hash = registry.HashKey(key)
	return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
		if _, err := changeConsumer(ctx, c, name, message, true, add); err != nil {
			return err
		}
		t := &cli.Table{}
		t.Note("%s", key)
		if err := a.PrintPlain(map[string]string{"consumer": name, "name": k.GetName(), "key": key}, t); err != nil {
			a.Remark("the key was stored but could not be printed; revoke it with: supercluster consumer key delete %s %s", name, k.GetName())
			return err
		}
		a.Remark("consumer %s has the new key %s; it will not be shown again", name, k.GetName())
		return nil
	})
}

func nextKeyName(m *pb.Consumer) string {
	last := 0
	for _, k := range m.GetKeys() {
		var n int
		if _, err := fmt.Sscanf(k.GetName(), "key-%d", &n); err == nil {
			last = max(last, n)
		}
	}
	return fmt.Sprintf("key-%d", last+1)
}

func keyDeleteCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "delete CONSUMER NAME", Short: "Revoke an API key", Example: "  supercluster consumer key delete alice key-1", Args: cli.Args(2, 2)}
	message := cli.MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return editConsumer(a, cmd, args[0], *message, false, func(m *pb.Consumer) error {
			at := slices.IndexFunc(m.GetKeys(), func(k *pb.ConsumerKey) bool { return k.GetName() == args[1] })
			if at < 0 {
				return fault.New(fault.NotFound, "consumer %q has no key with that name", args[0]).WithHint("list its keys: supercluster get consumer %s -o yaml", args[0])
			}
			m.Keys = slices.Delete(m.Keys, at, at+1)
			return nil
		})
	}
	return cmd
}

func consumerSetCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "set CONSUMER", Short: "Change a consumer's plan or disable the consumer, keeping its credentials",
		Example: "  supercluster consumer set alice --plan free\n  supercluster consumer set alice --disabled", Args: cli.Args(1, 1),
	}
	f, message := cmd.Flags(), cli.MessageFlag(cmd)
	plan, disabled := f.String("plan", "", "the consumer's plan; empty for no plan"), f.Bool("disabled", false, "reject the consumer's keys and password; --disabled=false enables them again")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !f.Changed("plan") && !f.Changed("disabled") {
			return fault.New(fault.Invalid, "nothing to set").WithHint("specify --plan or --disabled")
		}
		return editConsumer(a, cmd, args[0], *message, false, func(m *pb.Consumer) error {
			if f.Changed("plan") {
				m.Plan = *plan
			}
			if f.Changed("disabled") {
				m.Disabled = *disabled
			}
			return nil
		})
	}
	return cmd
}

func passwordCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "password CONSUMER -f FILE", Short: "Set the password for basic authentication, creating the consumer if needed",
		Example: "  supercluster consumer password alice -f password.txt\n  supercluster consumer password alice --username alice@shop.example -f -", Args: cli.Args(1, 1),
	}
	f, message := cmd.Flags(), cli.MessageFlag(cmd)
	file := f.StringP("file", "f", "", "file that contains the password, or - for standard input")
	username := f.String("username", "", "user name for basic authentication (defaults to the consumer's name)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *file == "" {
			return fault.Field("--file", "is required").WithHint("specify a file that contains the password, or - for standard input")
		}
		password, err := readSecret(a, *file)
		if err != nil {
			return err
		}
		hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.DefaultCost)
		if err != nil {
			return fault.Wrap(fault.Invalid, err, "cannot hash the password").WithHint("use a password of at most 72 bytes")
		}
		return editConsumer(a, cmd, args[0], *message, true, func(m *pb.Consumer) error {
			m.PasswordHash, m.Username = string(hash), cmp.Or(*username, m.GetUsername())
			return nil
		})
	}
	return cmd
}

func consumerImportCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "import FILE", Short: "Import consumers from an htpasswd file with bcrypt or apr1 hashes",
		Long: `Create a consumer for each user in an htpasswd file with bcrypt hashes (htpasswd -B), or with the weaker apr1
hashes, which cause a warning. If the file contains any other type of hash, nothing is imported.
The user Ann.Lee becomes the consumer ann-lee with the username Ann.Lee. Existing
consumers keep their keys and plans.`,
		Example: "  supercluster consumer import /etc/nginx/htpasswd", Args: cli.Args(1, 1),
	}
	message := cli.MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		text, err := a.ReadLines(args[0])
		if err != nil {
			return err
		}
		users, err := parseHtpasswd(args[0], text)
		if err != nil {
			return err
		}
		for _, u := range users {
			if err := editConsumer(a, cmd, u.GetName(), *message, true, func(m *pb.Consumer) error {
				if name := cmp.Or(m.GetUsername(), m.GetName()); name != u.GetUsername() && (m.GetPasswordHash() != "" || len(m.GetKeys()) > 0) {
					return fault.New(fault.Conflict, "user %q maps to consumer %q, which already belongs to user %q", u.GetUsername(), m.GetName(), name).
						WithHint("remove the line, and apply a consumer with a different name and this user's username and password_hash")
				}
				m.Username, m.PasswordHash = u.GetUsername(), u.GetPasswordHash()
				return nil
			}); err != nil {
				return err
			}
			a.Warn("consumer", u.GetName(), registry.ConsumerWarnings(u))
		}
		return nil
	}
	return cmd
}
