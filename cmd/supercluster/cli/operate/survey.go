package operate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"supercluster/api/diagnosis"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/doctor"
	"supercluster/internal/base/errtext"
	"supercluster/secrets/tlsfiles"
)

// surveyRegion asks a server about its region, and then every living member about itself. Those calls run concurrently, each with a
// connection and a time limit of its own, so that one that hangs does not cost the other answers.
func surveyRegion(a *cli.App, cmd *cobra.Command) *diagnosis.Survey {
	s := &diagnosis.Survey{Now: time.Now()}
	ask := func(server string, fn func(context.Context, *cli.Client) error) error {
		one := *a
		if server != "" {
			one = *a.AtServers(server)
		}
		one.Err = io.Discard
		ctx, cancel := context.WithTimeout(cmd.Context(), a.Flags.Timeout)
		defer cancel()
		return one.Connect(func(c *cli.Client) error { return fn(ctx, c) })
	}
	var members *pb.ListMembersResponse
	if err := ask("", func(ctx context.Context, c *cli.Client) (err error) {
		if s.Status, err = c.Cluster.GetStatus(ctx, &pb.GetStatusRequest{}); err == nil {
			members, err = c.Cluster.ListMembers(ctx, &pb.ListMembersRequest{})
		}
		return err
	}); err != nil {
		s.Err = errors.New(errtext.Of(err))
		return s
	}
	var calls sync.WaitGroup
	calls.Go(func() {
		s.FederationErr = ask("", func(ctx context.Context, c *cli.Client) (err error) {
			s.Federation, err = c.Federation.GetFederation(ctx, &pb.GetFederationRequest{})
			return err
		})
	})
	calls.Go(func() {
		s.SchedulesErr = ask("", func(ctx context.Context, c *cli.Client) (err error) {
			s.Schedules, err = pb.NewBackupServiceClient(c.Conn).ListScheduleStatus(ctx, &pb.ListScheduleStatusRequest{})
			return err
		})
	})
	s.Nodes = make([]diagnosis.Node, len(members.GetMembers()))
	for i, m := range members.GetMembers() {
		n := &s.Nodes[i]
		n.Member = m
		if n.Name() == s.Status.GetNode() {
			n.Status = s.Status // known even where its advertised address cannot be reached
		}
		if m.GetAlive() {
			calls.Go(func() {
				n.Err = ask(m.GetNode().GetGrpcAddress(), func(ctx context.Context, c *cli.Client) error {
					return surveyNode(ctx, a, c, s.Status.GetRegionId(), n)
				})
			})
		}
	}
	calls.Wait()
	return s
}

func surveyNode(ctx context.Context, a *cli.App, c *cli.Client, regionID string, n *diagnosis.Node) error {
	status, err := c.Cluster.GetStatus(ctx, &pb.GetStatusRequest{ReadSecrets: true})
	if err != nil {
		return errors.New(errtext.Of(err))
	}
	if status.GetNode() != n.Name() || status.GetRegionId() != regionID {
		return fmt.Errorf("its address belongs to node %s of region %s", status.GetNode(), status.GetRegion())
	}
	n.Status = status
	s, err := a.Settings()
	if err != nil {
		return err
	}
	scheme, transport := "http://", &http.Transport{}
	if !s.TLS.Empty() {
		scheme = "https://"
		if transport.TLSClientConfig, err = tlsfiles.ClientConfig(s.TLS, time.Now()); err != nil {
			return err
		}
		transport.ForceAttemptHTTP2 = true
	}
	n.Sent = time.Now()
	text, date, err := getPage(ctx, transport, scheme+n.Member.GetNode().GetHttpAddress()+"/metrics", a.Authorize)
	n.Metrics, n.Date, n.Received = string(text), date, time.Now()
	return err
}

// getPage reads at most doctor.MaxFile bytes of a page, and the server's time. It follows no redirect.
// authorize may be nil.
func getPage(ctx context.Context, transport *http.Transport, url string, authorize func(*http.Request) error) (text []byte, date time.Time, err error) {
	defer transport.CloseIdleConnections()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err == nil && authorize != nil {
		err = authorize(request)
	}
	if err != nil {
		return nil, date, err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return nil, date, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, date, fmt.Errorf("%s answers %s", url, response.Status)
	}
	date, _ = http.ParseTime(response.Header.Get("Date")) // zero: the clock is not checked
	text, err = io.ReadAll(io.LimitReader(response.Body, doctor.MaxFile))
	return text, date, err
}
