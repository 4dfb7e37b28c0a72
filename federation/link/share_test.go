package link

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"supercluster/test/testutil/bubble"
)

func TestAttach_ServesItsOwnServerName(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		sim := newNetwork(t, 20*time.Millisecond)
		client, hosting, guest := sim.config(west, time.Hour), sim.config(east, time.Hour), sim.config(north, time.Hour)
		plain := client.Server
		client.Client = func(region [16]byte) (*tls.Config, error) {
			c := plain.Clone()
			if region == north {
				c.ServerName = "guest.invalid"
			}
			return c, nil
		}
		ofClient, ofHost, ofGuest := accepting(&client), accepting(&hosting), accepting(&guest)
		from, fromAddress := sim.add(client)
		host, address := sim.add(hosting)
		defer sim.run()()
		attached, err := host.Attach(guest, "guest.invalid")
		if err != nil {
			t.Fatal(err)
		}
		stop := runEndpoint(t, attached)
		for region, accepted := range map[[16]byte]<-chan *Conn{east: ofHost, north: ofGuest} {
			if _, err := from.Dial(within(t, time.Second), region, address); err != nil || (<-accepted).Peer().Region != west {
				t.Fatalf("dialing region %x: %v", region, err)
			}
		}
		if _, err := attached.Dial(within(t, time.Second), west, fromAddress); err != nil || (<-ofClient).Peer().Region != north {
			t.Fatalf("the attached endpoint does not dial with its own identity: %v", err)
		}
		stop()
		if _, err := from.Dial(within(t, time.Second), north, address); err == nil {
			t.Error("the host answers for an endpoint that has stopped")
		}
		if _, err := from.Dial(within(t, time.Second), east, address); err != nil {
			t.Errorf("the port has closed with the attached endpoint: %v", err)
		}
	})
}

// echo returns what arrives in each tunnel, after the name of the server that opened it.
func echo(tunnels *Tunnels) {
	for {
		conn, err := tunnels.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			_, _ = io.WriteString(conn, conn.(*Tunnel).Peer().Server)
			_, _ = io.Copy(conn, conn)
		}()
	}
}

func exchange(ctx context.Context, from *Tunnels, region [16]byte, address string) (*Tunnel, string, error) {
	tunnel, err := from.Dial(ctx, region, address)
	if err != nil {
		return nil, "", err
	}
	answer := make([]byte, len("node-1!"))
	if _, err = tunnel.Write([]byte("!")); err == nil {
		_, err = io.ReadFull(tunnel, answer)
	}
	return tunnel, string(answer), err
}

func TestTunnels_ConnectOnlyMembers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		sim := newNetwork(t, 80*time.Millisecond)
		server, address := sim.add(sim.config(east, time.Hour))
		callers := map[[16]byte]*Endpoint{}
		for _, region := range [][16]byte{east, west, north} {
			callers[region], _ = sim.add(sim.config(region, time.Hour))
		}
		defer sim.run()()
		tunnels := server.OpenTunnels(func(region [16]byte) bool { return region != north })
		defer tunnels.Close()
		go echo(tunnels)
		for region, caller := range callers {
			from := caller.OpenTunnels(func([16]byte) bool { return true })
			defer from.Close()
			tunnel, answer, err := exchange(within(t, time.Second), from, east, address)
			if (err == nil && answer == "node-1!") != (region != north) {
				t.Fatalf("region %x: %q, %v", region, answer, err)
			}
			if err != nil {
				continue
			}
			began := time.Now()
			if _, _, err := exchange(within(t, time.Second), from, east, address); err != nil || time.Since(began) > 90*time.Millisecond {
				t.Errorf("a second stream took %v, which is more than one round trip: %v", time.Since(began), err)
			}
			server.DropTunnels(region)
			if _, err := tunnel.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
				t.Errorf("reading from a dropped tunnel: %v", err)
			}
			if _, _, err := exchange(within(t, time.Second), from, east, address); err != nil {
				t.Errorf("dialing again: %v", err)
			}
		}
	})
}
