package programs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testpg"
)

const patroniTTL = 20 * time.Second // the lowest that Patroni accepts

// patroniStore is the API through which Patroni reaches the region. The tests read the keys of both through the etcd API.
type patroniStore struct {
	section  string // of Patroni's configuration
	settings object
	scope    string // the prefix of the keys
	// published, if set, waits until clients are directed to the primary, and to the replica unless it is nil.
	published func(primary, replica *patroni)
}

func etcdStore(s *session) patroniStore {
	// Patroni knows only the node that is killed first, so it must find the others in the member list.
	return patroniStore{section: "etcd3", scope: "/service/shop/", settings: object{
		"hosts": []string{s.region.etcd[s.region.leader.Load()]}, "protocol": "https",
		"cacert": s.Path("ca.pem"), "cert": s.Path("client.pem"), "key": s.Path("client.key"),
	}}
}

// patroni is one member of a Patroni cluster.
type patroni struct {
	*session
	patroniStore
	name, address string
	config        object
	process       *procs.Process
	// place is the network in which it runs.
	place procs.Place
}

func testPatroni(s *session) { testPatroniFailover(s, etcdStore(s)) }

func testPatroniFailover(s *session, store patroniStore) {
	a, b := startPatroni(s, store, false)
	a.awaitPublished(b)
	for outage := range outageCount() {
		tenure := a.awaitLeader()
		s.loseLeader()
		a.changeSetting(b, 5+outage)
		a.replicate(b, 1+outage)
		a.awaitPublished(b)
		if a.awaitLeader() != tenure {
			s.Fatal("the primary lost its leader key when the region lost a node")
		}
	}
	a.checkNeverDemoted()

	// A primary that shuts down deletes the leader key.
	a.process.Stop()
	b.awaitLeader()
	b.awaitPublished(nil)
	b.await("select count(*) from orders", fmt.Sprint(1+outageCount()))
	b.await("insert into orders values (100) on conflict do nothing; select 1", "1")
	if testing.Short() {
		return
	}

	// A primary that crashes keeps it until its lease expires.
	if store.section == "etcd3" { // the only node that Patroni knew at first may be down
		store.settings["hosts"] = s.region.etcd
	}
	a.launch()
	b.replicate(a, 101)
	b.awaitPublished(a)
	b.crash()
	crashed := time.Now()
	a.awaitLeader()
	if waited := time.Since(crashed); waited < patroniTTL/2 {
		s.Fatalf("the replica took over after %v, although the lease has a TTL of %v", waited, patroniTTL)
	}
	a.await("insert into orders values (102) on conflict do nothing; select count(*) from orders where id >= 100", "3")
	a.awaitPublished(nil)
}

func (p *patroni) awaitPublished(replica *patroni) {
	p.Helper()
	if p.published != nil {
		p.published(p, replica)
	}
}

// testPatroniFailsafe checks the errors of a node that has no majority. Patroni enters its failsafe mode only after errors that it
// recognizes, and demotes the primary after any other (patroni/patroni#3572 and #3403).
func testPatroniFailsafe(s *session) {
	a, b := startPatroni(s, etcdStore(s), true)
	s.eventually("both members in the failsafe key", func(ctx context.Context) error {
		res, err := s.etcd.Get(ctx, a.scope+"failsafe")
		if err != nil {
			return err
		}
		return same(len(res.Kvs) == 1 && strings.Contains(string(res.Kvs[0].Value), `"b"`), true)
	})
	tenure, survivor := a.awaitLeader(), int(s.region.leader.Load())
	lost := []int{(survivor + 1) % nodeCount, (survivor + 2) % nodeCount}
	for _, node := range lost {
		s.Must(s.region.Servers[node].Kill())
	}
	since := time.Now()
	s.eventually("the failsafe mode to outlast the lease", func(context.Context) error {
		a.checkNeverDemoted()
		return same(strings.Contains(a.log(), "failsafe mode is enabled") && time.Since(since) > patroniTTL, true)
	})
	a.replicate(b, 1)
	for _, node := range lost {
		s.Must(s.region.Restart(node))
	}
	a.changeSetting(b, 5)
	s.Must(same(a.awaitLeader(), tenure))
	a.checkNeverDemoted()
}

// startPatroni returns a primary and its replica.
func startPatroni(s *session, store patroniStore, failsafe bool) (a, b *patroni) {
	addresses := freeAddresses(s.T, 4)
	return startMembers(newPatroni(s, store, "a", addresses[:2], failsafe), newPatroni(s, store, "b", addresses[2:], failsafe))
}

func startMembers(a, b *patroni) (primary, replica *patroni) {
	a.launch()
	a.awaitLeader()
	b.launch()
	a.await("create table if not exists orders (id int primary key); select 1", "1")
	a.replicate(b, 0)
	return a, b
}

func (p *patroni) log() string { return p.process.Output() }

func (p *patroni) checkNeverDemoted() {
	p.Helper()
	if log := p.log(); strings.Contains(strings.ToLower(log), "demot") {
		p.Fatalf("the primary was demoted:\n%s", log)
	}
}

// newPatroni configures a member with the addresses of PostgreSQL and of Patroni's API.
func newPatroni(s *session, store patroniStore, name string, addresses []string, failsafe bool) *patroni {
	p := &patroni{session: s, patroniStore: store, name: name, address: addresses[0]}
	p.config = object{
		"scope": "shop", "name": name, "restapi": object{"listen": addresses[1], "connect_address": addresses[1]},
		store.section: store.settings,
		"bootstrap": object{
			"dcs":    object{"ttl": int(patroniTTL.Seconds()), "loop_wait": 1, "retry_timeout": 9, "failsafe_mode": failsafe},
			"initdb": []any{"no-sync", object{"encoding": "UTF8"}},
		},
		"postgresql": object{
			"listen": p.address, "connect_address": p.address, "data_dir": s.Path(name), "bin_dir": testpg.Programs(s),
			"pgpass":         s.Path(name + ".pgpass"),
			"authentication": object{"superuser": object{"username": testpg.Superuser}, "replication": object{"username": "replicator"}},
			"pg_hba":         []string{"host all all samenet trust", "host replication all samenet trust"},
			"use_pg_rewind":  true,
			"parameters":     object{"fsync": "off", "shared_buffers": "16MB", "unix_socket_directories": ""},
			"basebackup":     []any{"no-sync", object{"checkpoint": "fast"}},
		},
		"watchdog": object{"mode": "off"},
	}
	return p
}

// launch starts Patroni, as nobody if the test runs as root.
func (p *patroni) launch() {
	text, err := json.Marshal(p.config)
	p.Must(err)
	p.Must(os.WriteFile(p.Path(p.name+".yaml"), text, 0o600))
	args := []string{"env", "LC_ALL=C", "HOME=" + p.Group.Dir}
	if os.Geteuid() == 0 {
		id := fmt.Sprint(testpg.Nobody)
		args = append(args, "setpriv", "--reuid", id, "--regid", id, "--clear-groups", "--pdeathsig", "TERM")
		for _, name := range []string{".", "ca.pem", "client.pem", "client.key", p.name + ".yaml"} {
			p.Must(os.Chown(p.Path(name), testpg.Nobody, testpg.Nobody))
		}
	}
	program, err := filepath.EvalSymlinks(p.installed("python/bin/patroni"))
	p.Must(err)
	p.process = p.startAt(p.place, "patroni-"+p.name, append(args, program, p.name+".yaml")...)
	p.Cleanup(p.crash)
}

// crash ends Patroni and PostgreSQL, which Patroni starts in a session of its own.
func (p *patroni) crash() {
	p.Must(p.process.Kill())
	file := p.Path(p.name + "/postmaster.pid")
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	line, _, _ := strings.Cut(string(text), "\n")
	if pid, _ := strconv.Atoi(line); pid <= 0 || syscall.Kill(pid, syscall.SIGQUIT) != nil {
		return
	}
	p.eventually("PostgreSQL to exit", func(context.Context) error {
		_, err := os.Stat(file)
		return same(errors.Is(err, fs.ErrNotExist), true)
	})
}

// awaitLeader waits until the member has the leader key, and returns the revision at which it got it.
func (p *patroni) awaitLeader() (since int64) {
	p.Helper()
	p.eventually(p.name+" to lead", func(ctx context.Context) error {
		res, err := p.etcd.Get(ctx, p.scope+"leader")
		if err != nil {
			return err
		}
		if len(res.Kvs) == 0 || res.Kvs[0].Lease == 0 {
			return errors.New("there is no leader key with a lease")
		}
		since = res.Kvs[0].CreateRevision
		return same(string(res.Kvs[0].Value), p.name)
	}, p.process)
	return since
}

// await repeats statements until they return a value.
func (p *patroni) await(sql, want string) {
	p.Helper()
	p.eventually(p.name+": "+sql, func(ctx context.Context) error {
		rows, err := p.query(ctx, sql)
		if err != nil {
			return err
		}
		return same(strings.Join(rows, " "), want)
	}, p.process)
}

func (p *patroni) query(ctx context.Context, sql string) ([]string, error) {
	config, err := pgconn.ParseConfig("postgres://" + testpg.Superuser + "@" + p.address + "/postgres?sslmode=disable")
	if err != nil {
		return nil, err
	}
	if p.place.Dial != nil {
		config.DialFunc = func(ctx context.Context, _, address string) (net.Conn, error) { return p.place.Dial(ctx, address) }
	}
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close(ctx) }()
	return testpg.Column(ctx, conn, sql)
}

func (p *patroni) replicate(replica *patroni, id int) {
	p.Helper()
	p.await(fmt.Sprintf("insert into orders values (%d) on conflict do nothing; select 1", id), "1")
	replica.await(fmt.Sprintf("select pg_is_in_recovery() from orders where id = %d", id), "t")
}

// changeSetting edits the dynamic configuration, which both members learn from their watches.
func (p *patroni) changeSetting(replica *patroni, megabytes int) {
	value := fmt.Sprint(megabytes, "MB")
	p.eventually("the configuration", func(ctx context.Context) error {
		res, err := p.etcd.Get(ctx, p.scope+"config")
		if err != nil {
			return err
		}
		var config object
		p.Must(same(len(res.Kvs), 1))
		p.Must(json.Unmarshal(res.Kvs[0].Value, &config))
		config["postgresql"] = object{"parameters": object{"work_mem": value}}
		text, err := json.Marshal(config)
		p.Must(err)
		_, err = p.etcd.Put(ctx, p.scope+"config", string(text))
		return err
	})
	p.await("show work_mem", value)
	replica.await("show work_mem", value)
}
