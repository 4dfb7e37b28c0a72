package secrets

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
)

// rotateTimeout is the default time to wait for a rotation, which may wait for another system.
const rotateTimeout = time.Minute

// optionalDuration is the value of a flag whose duration may start with days.
type optionalDuration struct{ value *durationpb.Duration }

func (o *optionalDuration) Type() string { return "duration" }

func (o *optionalDuration) String() string {
	if o.value == nil {
		return ""
	}
	return o.value.AsDuration().String()
}

func (o *optionalDuration) Set(text string) error {
	d, err := cli.ParseDays(text)
	o.value = durationpb.New(d)
	return err
}

// rotateFlags are the flags of `secret rotate`.
type rotateFlags struct {
	password, keyPair string
	every, overlap    optionalDuration
	message           *string
}

func rotateCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "rotate NAME", Short: "Generate a new version of a secret",
		Long: `Generate a new version with the secret's rotation method, and wait for the result, by default for up to a minute.
The previous version stays valid for the overlap period. --overlap also shortens the overlap periods of all earlier
versions, so use --overlap 0s after a leak. If the rotation fails, the error says whether the server retries it.

--password, --key-pair and --every also store these rotation settings, together with --overlap. The first two create the
secret if necessary, and require the verb get as well as put, because they keep the other rotation settings.

To rotate a PostgreSQL login or to call a webhook, write the settings with ` + "`supercluster apply`" + `;
see docs/guides/secret-rotation.md.`,
		Example: "  supercluster secret rotate db/main\n  supercluster secret rotate db/main --overlap 0s -m 'the password leaked'\n" +
			"  supercluster secret rotate app/session --password key --every 30d\n  supercluster secret rotate app/signing --key-pair ed25519",
		Args: cli.Args(1, 1), ValidArgsFunction: completeName(a),
	}
	f := &rotateFlags{message: cli.MessageFlag(cmd)}
	cmd.Flags().StringVar(&f.password, "password", "", "generate a random password in the field with this `name`, now and from now on")
	cmd.Flags().StringVar(&f.keyPair, "key-pair", "", "generate a key pair with this `algorithm`, now and from now on: "+strings.Join(secretspec.KeyAlgorithms, ", "))
	cmd.Flags().Var(&f.every, "every", "also rotate on a schedule, such as 12h or 30d")
	cmd.Flags().Var(&f.overlap, "overlap", "how long the previous version stays valid; 0 is no overlap (default the secret's setting)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := f.check(cmd); err != nil {
			return err
		}
		return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
			r, err := f.rotate(ctx, cmd, c, args[0])
			if err != nil {
				return err
			}
			a.Warn(kind, args[0], r.GetWarnings())
			return a.Print(r, func(t *cli.Table) { describeRotation(t, r) })
		})
	}
	return cmd
}

// check validates the flags before anything is written.
func (f *rotateFlags) check(cmd *cobra.Command) error {
	switch {
	case cmd.Flags().Changed("password") && cmd.Flags().Changed("key-pair"):
		return fault.Field("--password", "cannot be combined with --key-pair")
	case cmd.Flags().Changed("password") && f.password == "":
		return fault.Field("--password", "needs the name of a field")
	case cmd.Flags().Changed("key-pair") && !slices.Contains(secretspec.KeyAlgorithms, f.keyPair):
		return fault.Field("--key-pair", "must be one of %s", strings.Join(secretspec.KeyAlgorithms, ", "))
	case f.every.value != nil && (f.every.value.AsDuration() < time.Second || f.every.value.AsDuration() > secretspec.MaxTTL):
		return fault.Field("--every", "must be between 1s and 100 years").WithHint("to end a schedule, remove `rotation.every` with `supercluster apply`")
	case f.overlap.value.AsDuration() > secretspec.MaxOverlap:
		return fault.Field("--overlap", "must not exceed 365d")
	}
	return nil
}

func (f *rotateFlags) rotate(ctx context.Context, cmd *cobra.Command, c *cli.Client, name string) (*pb.RotateSecretResponse, error) {
	if (f.password != "" || f.keyPair != "") && !hasUsedID(ctx, cmd, c, name) {
		settings, err := f.withMethod(ctx, c, name)
		if err == nil {
			_, err = f.store(ctx, c, name, settings)
		}
		if err != nil {
			return nil, err
		}
	}
	options, err := c.WriteOptions(ctx, *f.message)
	if err != nil {
		return nil, err
	}
	if !cmd.Flags().Changed("timeout") {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), rotateTimeout)
		defer cancel()
		defer context.AfterFunc(cmd.Context(), cancel)()
	}
	r, err := pb.NewSecretServiceClient(c.Writes).RotateSecret(ctx, &pb.RotateSecretRequest{
		Tenant: c.Tenant, Namespace: c.Namespace, Name: name, Overlap: f.overlap.value, Options: options,
	})
	if err != nil || f.every.value == nil {
		return r, err
	}
	// The schedule comes last. Otherwise it could be due at once, and the secret would rotate twice.
	settings := proto.CloneOf(cmp.Or(r.GetSecret().GetRotation(), &pb.SecretRotation{}))
	settings.Every = f.every.value
	r.Secret, err = f.store(ctx, c, name, settings)
	return r, err
}

// hasUsedID reports whether the server knows the --request-id of a command. The rotation is then a duplicate or a conflict, and
// neither may change the settings. It asks with a write whose condition never holds.
func hasUsedID(ctx context.Context, cmd *cobra.Command, c *cli.Client, name string) bool {
	if !cli.FlagIsSet(cmd, cli.RequestIDFlag) {
		return false
	}
	options, err := c.WriteOptions(ctx, "")
	if err == nil {
		_, err = pb.NewSecretServiceClient(c.Conn).PutSecret(ctx, &pb.PutSecretRequest{
			Tenant: c.Tenant, Namespace: c.Namespace, Name: name, Options: options,
			Update: []string{"rotation"}, Settings: &pb.SecretSettings{}, ExpectVersion: new(uint64(math.MaxInt64)),
		})
	}
	return cli.IsReusedID(err) // the next call reports any other error
}

// withMethod returns the rotation settings of a secret with the method that the flags select.
func (f *rotateFlags) withMethod(ctx context.Context, c *cli.Client, name string) (*pb.SecretRotation, error) {
	m, _, err := readMetadata(ctx, c, name)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return nil, err
	}
	if secretspec.Paused(m) {
		return nil, fault.New(fault.Conflict, "the rotation of secret %q is paused, because its home has changed", name).
			WithHint("review the settings with `supercluster secret get %[1]s`, then run `supercluster secret resume %[1]s`, with --discard to remove them", name)
	}
	old := m.GetRotation()
	if old.GetPostgres() != nil || old.GetWebhook() != nil {
		return nil, fault.New(fault.Conflict, "secret %q is rotated with the method %s, which --password and --key-pair do not replace", name, secretspec.Method(m)).
			WithHint("omit the flag, or change the settings with `supercluster apply`")
	}
	settings := &pb.SecretRotation{Every: old.GetEvery(), Overlap: old.GetOverlap()}
	if f.keyPair != "" {
		settings.KeyPair = &pb.KeyPairRotation{Algorithm: f.keyPair}
	} else {
		settings.Password = &pb.PasswordRotation{Field: f.password, Length: old.GetPassword().GetLength(), Characters: old.GetPassword().GetCharacters()}
	}
	return settings, nil
}

// store writes rotation settings, with the overlap period of the flags if they have one.
func (f *rotateFlags) store(ctx context.Context, c *cli.Client, name string, settings *pb.SecretRotation) (m *pb.Secret, err error) {
	settings.Overlap = cmp.Or(f.overlap.value, settings.GetOverlap())
	request := &pb.PutSecretRequest{
		Tenant: c.Tenant, Namespace: c.Namespace, Name: name, Settings: &pb.SecretSettings{Rotation: settings}, Update: []string{"rotation"},
	}
	if request.Options, err = c.PartOptions(ctx, *f.message, request); err != nil {
		return nil, err
	}
	r, err := pb.NewSecretServiceClient(c.Writes).PutSecret(ctx, request)
	return r.GetSecret(), err
}

func describeRotation(t *cli.Table, r *pb.RotateSecretResponse) {
	m := r.GetSecret()
	status := m.GetStatus()
	if r.GetHeader().GetDuplicate() {
		t.Note("%s: the current version is %d", m.GetName(), status.GetVersion())
		return
	}
	t.Note("%s: rotated to version %d", m.GetName(), status.GetVersion())
	if previous := secretspec.Previous(m, time.Now()); previous != nil {
		t.Note("version %d stays valid until %s", previous.GetVersion(), cli.TimeText(previous.GetValidUntil()))
	}
	if every := m.GetRotation().GetEvery(); every != nil {
		t.Note("the next rotation is at %s", status.GetRotation().GetLast().AsTime().Add(every.AsDuration()).Format(time.RFC3339))
	}
}
