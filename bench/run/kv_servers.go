package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/redis/go-redis/v9"

	"supercluster/test/testutil/procs"
)

// zooKeeperConfig has the timing of ZooKeeper's sample configuration. Its admin server would listen on all addresses.
const zooKeeperConfig = `tickTime=2000
initLimit=10
syncLimit=5
forceSync=yes
admin.enableServer=false
clientPortAddress=127.0.0.1
clientPort=%d
dataDir=%s
%s`

// zooKeeperCommand returns the command that runs a server, without the name of its configuration file.
func zooKeeperCommand(opt options) ([]string, error) {
	java, err := exec.LookPath("java")
	if err != nil {
		return nil, fmt.Errorf("%w: run `apt-get install default-jre-headless`", err)
	}
	var jars []string
	for _, name := range []string{"slf4j-api", "slf4j-simple", "metrics-core", "snappy-java", "commons-io", "zookeeper-jute", "zookeeper"} {
		jar := filepath.Join(opt.peers, "zookeeper/usr/share/java", name+".jar")
		if _, err := os.Stat(jar); err != nil {
			return nil, fmt.Errorf("%w: run `tools/proxies.sh zookeeper`", err)
		}
		jars = append(jars, jar)
	}
	return []string{
		java, "-Xms1g", "-Xmx1g", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", strings.Join(jars, ":"),
		"org.apache.zookeeper.server.quorum.QuorumPeerMain",
	}, nil
}

// startZooKeeper starts a standalone server or an ensemble, and connects to its leader.
func startZooKeeper(ctx context.Context, group *procs.Group, opt options, nodes int) (*kvStore, error) {
	command, err := zooKeeperCommand(opt)
	if err != nil {
		return nil, err
	}
	ports, err := procs.FreePorts(3 * nodes) // for clients, then replication, then elections
	if err != nil {
		return nil, err
	}
	var ensemble strings.Builder
	if nodes > 1 {
		for n := range nodes {
			fmt.Fprintf(&ensemble, "server.%d=127.0.0.1:%d:%d\n", n+1, ports[nodes+n], ports[2*nodes+n])
		}
	}
	servers := make([]*procs.Process, nodes)
	for n := range nodes {
		dir := filepath.Join(group.Dir, fmt.Sprintf("zookeeper-%d", n))
		if err := errors.Join(
			os.Mkdir(dir, 0o750),
			os.WriteFile(filepath.Join(dir, "myid"), []byte(strconv.Itoa(n+1)), 0o600),
			os.WriteFile(dir+".cfg", fmt.Appendf(nil, zooKeeperConfig, ports[n], dir, ensemble.String()), 0o600),
		); err != nil {
			return nil, err
		}
		if servers[n], err = group.Start("zookeeper", append(command, dir+".cfg")...); err != nil {
			return nil, err
		}
	}
	var leader string
	for _, port := range ports[:nodes] {
		address, mode := fmt.Sprintf("127.0.0.1:%d", port), ""
		serving := func(context.Context) bool { mode = zooKeeperMode(address); return mode != "" }
		if err := procs.WaitUntil(ctx, "ZooKeeper", serving, servers...); err != nil {
			return nil, err
		}
		if mode != "follower" {
			leader = address
		}
	}
	if leader == "" {
		return nil, errors.New("the ensemble changed its leader while it started")
	}
	return connectZooKeeper(leader, servers)
}

// zooKeeperMode returns leader, follower or standalone, or "" if the server does not serve clients yet.
func zooKeeperMode(address string) string {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return ""
	}
	defer conn.Close()
	_, err = io.WriteString(conn, "srvr")
	if errors.Join(err, conn.SetDeadline(time.Now().Add(5*time.Second))) != nil {
		return ""
	}
	status, err := io.ReadAll(conn)
	if err != nil {
		return ""
	}
	_, rest, _ := strings.Cut(string(status), "\nMode: ")
	mode, _, _ := strings.Cut(rest, "\n")
	return mode
}

// connectZooKeeper opens as many sessions as the gRPC clients have connections. A session pipelines the requests of its clients.
func connectZooKeeper(leader string, servers []*procs.Process) (*kvStore, error) {
	var sessions []*zk.Conn
	s := &kvStore{servers: servers, close: func() {
		for _, c := range sessions {
			c.Close()
		}
	}}
	for range conns {
		c, _, err := zk.Connect([]string{leader}, 30*time.Second, zk.WithLogInfo(false))
		if err != nil {
			s.close()
			return nil, err
		}
		sessions = append(sessions, c)
	}
	value, acl := make([]byte, valueSize), zk.WorldACL(zk.PermAll)
	if _, err := sessions[0].Create("/"+path.Dir(names[0]), nil, zk.FlagPersistent, acl); err != nil {
		s.close()
		return nil, err
	}
	s.create = func(_ context.Context, client, key int) error {
		_, err := sessions[client%conns].Create("/"+names[key], value, zk.FlagPersistent, acl)
		return err
	}
	set := func(_ context.Context, client, key int) error {
		const anyVersion = -1
		_, err := sessions[client%conns].Set("/"+names[key], value, anyVersion)
		return err
	}
	get := func(_ context.Context, client, key int) error {
		data, _, err := sessions[client%conns].Get("/" + names[key])
		return checkValue(data, err)
	}
	s.requests = map[string]kvRequest{puts.name: set, linearizableReads.name: get, localReads.name: get}
	if len(servers) > 1 { // a standalone server cannot be behind
		s.requests[linearizableReads.name] = func(ctx context.Context, client, key int) error {
			if _, err := sessions[client%conns].Sync("/" + names[key]); err != nil {
				return err
			}
			return get(ctx, client, key)
		}
	}
	return s, nil
}

// startRedis starts Redis without snapshots, and returns its address once it accepts connections.
func startRedis(ctx context.Context, group *procs.Group, opt options, flags ...string) (*procs.Process, string, error) {
	root := filepath.Join(opt.peers, "redis", "usr")
	binary := filepath.Join(root, "bin", "redis-server")
	if _, err := os.Stat(binary); err != nil {
		return nil, "", fmt.Errorf("%w: run `tools/proxies.sh redis`", err)
	}
	libraries, err := filepath.Glob(filepath.Join(root, "lib", "*-linux-gnu"))
	if err != nil {
		return nil, "", err
	}
	ports, err := procs.FreePorts(1)
	if err != nil {
		return nil, "", err
	}
	port := strconv.Itoa(ports[0])
	command := []string{"env", "LD_LIBRARY_PATH=" + strings.Join(libraries, ":"), binary, "--bind", "127.0.0.1", "--port", port, "--save", "", "--dir", group.Dir}
	server, err := group.Start("redis", append(command, flags...)...)
	if err != nil {
		return nil, "", err
	}
	ready := func(context.Context) bool { return strings.Contains(server.Output(), "Ready to accept connections") }
	return server, "127.0.0.1:" + port, procs.WaitUntil(ctx, "Redis", ready, server)
}

// startDurableRedis starts one server that syncs each write before it responds.
func startDurableRedis(ctx context.Context, group *procs.Group, opt options, _ int) (*kvStore, error) {
	server, address, err := startRedis(ctx, group, opt, "--appendonly", "yes", "--appendfsync", "always")
	if err != nil {
		return nil, err
	}
	// A connection carries one request at a time, so a smaller pool would limit how many writes share a sync.
	// With RESP3, the client would check for push notifications around each request.
	_, loads := kvSizes(opt)
	c := redis.NewClient(&redis.Options{Addr: address, PoolSize: slices.Max(loads), Protocol: 2, MaxRetries: -1, ReadTimeout: 20 * time.Second})
	value := make([]byte, valueSize)
	set := func(ctx context.Context, _, key int) error { return c.Set(ctx, names[key], value, 0).Err() }
	get := func(ctx context.Context, _, key int) error { return checkValue(c.Get(ctx, names[key]).Bytes()) }
	return &kvStore{
		servers: []*procs.Process{server}, create: set, close: func() { _ = c.Close() },
		requests: map[string]kvRequest{puts.name: set, linearizableReads.name: get, localReads.name: get},
	}, nil
}
