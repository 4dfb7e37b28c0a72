package operate

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
	"supercluster/region/roster"
)

// memberPause is the time between two looks at a change of members.
const memberPause = 250 * time.Millisecond

// inviteFlags are the flags of the commands that make a join token.
type inviteFlags struct {
	out     string
	wait    time.Duration
	replica bool
}

func (f *inviteFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.out, "out", "", "write the token to this file, readable only by its owner, or - for standard output")
	cmd.Flags().DurationVar(&f.wait, "wait", 0, "maximum time to wait for the node to join, showing its progress")
}

func memberAddCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "add NODE", Short: "Create a join token for a new node", Args: cli.Args(1, 1),
		Long: `Create a join token for a new node. Pass it to ` + "`supercluster join`" + ` on the new machine within ten minutes.
The node joins as a non-voter, catches up and is promoted automatically. A token can be used once, and a new token for
the same name revokes it. See docs/operations/members.md for the full procedure.`,
		Example: "  supercluster members add n4\n  supercluster members add n5 --role standby --out n5.token\n  supercluster members add r1 --role replica --out r1.token",
	}
	var flags inviteFlags
	flags.add(cmd)
	role := cmd.Flags().String("role", "voter", "voter, standby (does not vote until it replaces a dead voter) or replica (serves clients and proxies without a vote)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		r := roster.Role(*role)
		if r != roster.Voter && r != roster.Standby && r != roster.Replica {
			return fault.Field("--role", "%q is not one of voter, standby, replica", *role)
		}
		flags.replica = r == roster.Replica
		return inviteMember(a, cmd, &pb.AddMemberRequest{Name: args[0], Standby: r != roster.Voter}, flags)
	}
	return cmd
}

func memberReplaceCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "replace NODE", Short: "Create a join token for a machine that replaces a dead node", Args: cli.Args(1, 1),
		Long: `Create a join token with which a new machine, or the same machine with an empty data directory, replaces a dead node.
After you run ` + "`supercluster join`" + ` on that machine, the rest is automatic: the new node catches up as a non-voter, the
dead node is removed, and the new node is promoted. Both commands are safe to repeat after an interruption.
See docs/operations/members.md for the full procedure.`,
		Example: "  supercluster members replace n2\n  supercluster members replace n2 --with n4 --out n4.token --wait 30m",
	}
	var flags inviteFlags
	flags.add(cmd)
	with := cmd.Flags().String("with", "", "name of the new node (defaults to the name of the dead node)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if args[0] == "" {
			return fault.Field("NODE", "is empty")
		}
		return inviteMember(a, cmd, &pb.AddMemberRequest{Name: cmp.Or(*with, args[0]), Replaces: args[0]}, flags)
	}
	return cmd
}

// inviteMember prints the token alone on standard output, so that scripts can take it.
func inviteMember(a *cli.App, cmd *cobra.Command, req *pb.AddMemberRequest, flags inviteFlags) (err error) {
	var file *cli.SecretFile
	if flags.out != "" && flags.out != standardStream {
		if file, err = newTokenFile(flags.out); err != nil {
			return err
		}
		defer file.Close()
	}
	var resp *pb.AddMemberResponse
	err = a.Call(cmd, func(ctx context.Context, c *cli.Client) (err error) {
		resp, err = pb.NewMemberServiceClient(c.Conn).AddMember(ctx, req)
		return err
	})
	if err != nil {
		return err
	}
	if flags.replica && resp.GetToken() != "" {
		token, err := roster.ParseToken(resp.GetToken())
		if err != nil {
			return err
		}
		token.AsReplica = true
		resp.Token = token.Encode()
	}
	how := "TOKEN"
	if file != nil && resp.GetToken() != "" {
		if err := file.WriteAs(flags.out, resp.GetToken()+"\n"); err != nil {
			return err
		}
		resp.Token, how = "", "--token-file "+flags.out
	}
	err = a.Print(resp, func(t *cli.Table) {
		if resp.GetToken() != "" {
			t.Note("%s", resp.GetToken())
		}
	})
	if resp.GetExpires() == nil {
		a.Remark("the new node %s has already joined and is alive, so no token is needed; see `supercluster members` for its status", req.GetName())
	} else {
		a.Remark("the token can be used once, until %s; on the new machine run: supercluster join %s --config %s.yaml", cli.TimeText(resp.GetExpires()), how, req.GetName())
	}
	if req.GetReplaces() != "" && resp.GetExpires() != nil {
		a.Remark("a proxy whose bootstrap lists only %s needs a new bootstrap, unless the new node has the same gRPC address", req.GetReplaces())
	}
	if err != nil || flags.wait <= 0 {
		return err
	}
	return awaitMember(a, cmd, req.GetName(), flags.wait, nil, func(m *pb.Member) bool {
		return m != nil && m.GetNode().GetReplica() != resp.GetReplacedReplica() && roleOf(m) != roster.Joining && roleOf(m) != roster.Leaving
	})
}

func memberPromoteCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "promote NODE", Short: "Promote a standby or a replica to a voter", Example: "  supercluster members promote n4", Args: cli.Args(1, 1)}
	wait := cmd.Flags().Duration("wait", time.Minute, "maximum time to wait for the promotion, which continues if the command exits")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		err := a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
			resp, err := pb.NewMemberServiceClient(c.Conn).PromoteMember(ctx, &pb.PromoteMemberRequest{Name: args[0]})
			if err != nil {
				return err
			}
			return a.Print(resp, func(*cli.Table) {})
		})
		if err != nil || *wait <= 0 {
			return err
		}
		return awaitMember(a, cmd, args[0], *wait, nil, func(m *pb.Member) bool { return m != nil && roleOf(m) == roster.Voter })
	}
	return cmd
}

func memberRemoveCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "remove NODE", Short: "Permanently remove a node from the region", Example: "  supercluster members remove n3", Args: cli.Args(1, 1),
		Long: `Permanently remove a live or dead node from the region. A leader transfers leadership first. The node shuts itself
down, and its data directory cannot be reused. Do not stop a live node before removing it: the region may need its vote
for the change. A removal that would lose the quorum is rejected. For a node that has not joined yet, the command
revokes its token.

The command lists proxies that were connected to the node and do not reconnect to another member. They need a new
bootstrap.`,
	}
	wait := cmd.Flags().Duration("wait", time.Minute, "maximum time to wait for the removal, which continues if the command exits")
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return removeMember(a, cmd, args[0], *wait) }
	return cmd
}

func removeMember(a *cli.App, cmd *cobra.Command, name string, wait time.Duration) error {
	var others []string // the server that is asked may be the one that ends
	var proxies []*pb.Proxy
	err := a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
		list, err := c.Cluster.ListMembers(ctx, &pb.ListMembersRequest{})
		if err != nil {
			return err
		}
		for _, m := range list.GetMembers() {
			if n := m.GetNode(); n.GetName() != name && n.GetGrpcAddress() != "" {
				others = append(others, n.GetGrpcAddress())
			}
		}
		member := memberNamed(list.GetMembers(), name)
		if member.GetProxies() > 0 {
			if proxies, err = c.ListProxies(ctx); err != nil {
				return err
			}
		}
		resp, err := pb.NewMemberServiceClient(c.Conn).RemoveMember(ctx, &pb.RemoveMemberRequest{Name: name})
		if err != nil {
			return err
		}
		if member != nil && !member.GetAlive() && member.GetNode().GetGrpcAddress() != "" {
			a.Remark("%s is dead, so its proxies cannot be listed: a proxy whose bootstrap lists only %s needs a new bootstrap", name, name)
		}
		return a.Print(resp, func(*cli.Table) {})
	})
	if err != nil {
		return err
	}
	if wait > 0 {
		err = awaitMember(a, cmd, name, wait, others, func(m *pb.Member) bool { return m == nil })
	}
	if wait > 0 && err == nil {
		awaitProxies(cmd.Context(), a, name, others, proxies, min(wait, proxyMoveTime))
	} else if left := proxiesLeftOn(name, proxies, proxies); len(left) > 0 {
		a.Remark("warning: connected to %s: %s. If its bootstrap lists no other member, %s", name, proxyNames(left), strandedAdvice)
	}
	return err
}

// awaitMember shows the progress of a member until done, which gets nil when there is none of the name.
func awaitMember(a *cli.App, cmd *cobra.Command, name string, limit time.Duration, further []string, done func(*pb.Member) bool) error {
	s, err := a.Settings()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), limit)
	defer cancel()
	return a.AtServers(append(s.Servers, further...)...).Connect(func(c *cli.Client) error {
		for said := "has not joined"; ; {
			list, err := c.Cluster.ListMembers(ctx, &pb.ListMembersRequest{})
			m := memberNamed(list.GetMembers(), name)
			switch {
			case err == nil && done(m):
				sayMember(a, name, m, list.GetMembers())
				return nil
			case err != nil && ctx.Err() == nil:
				said = "has an unknown status: " + errtext.Of(err)
			case m.GetProgress() != "" && m.GetProgress() != said:
				said = m.GetProgress()
				a.Remark("%s %s", name, said)
			}
			if !retry.Sleep(ctx, memberPause) {
				return cmp.Or[error](cmd.Context().Err(), fault.New(fault.Deadline, "after %v node %s %s", limit, name, said).
					WithHint("the change continues in the background; follow it with `supercluster members --watch`"))
			}
		}
	})
}

func sayMember(a *cli.App, name string, m *pb.Member, all []*pb.Member) {
	is := "no longer a member"
	if m != nil {
		is = "a " + string(roleOf(m))
	}
	voters := len(slices.DeleteFunc(slices.Clone(all), func(m *pb.Member) bool { return roleOf(m) != roster.Voter }))
	a.Say("%s is %s; voters: %d, of which %d can fail", name, is, voters, (voters-1)/2)
}

func memberNamed(all []*pb.Member, name string) *pb.Member {
	for _, m := range all {
		if m.GetNode().GetName() == name {
			return m
		}
	}
	return nil
}

func roleOf(m *pb.Member) roster.Role { return cmp.Or(roster.Role(m.GetRole()), roster.Voter) }
