package nginx

import (
	"path"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/apr1"
	"supercluster/migrate/conversion"
)

// A user is a consumer that was made from a line of a password file.
type user struct{ name, hash string }

// A userFile is the result of reading a password file.
type userFile struct {
	consumers []string
	// plan tells the users of this file from those of others, if they are not listed.
	plan string
	// todo is the manual step, if there is one.
	todo string
}

// basic converts auth_basic.
func (r *request) basic(n *node, policy *pb.Access) {
	file := r.block.setting("auth_basic_user_file")
	realm, _ := r.expand(n, n.arg(0)).constant()
	r.guardedBy = with(r.guardedBy, n, file)
	n.Differs("`supercluster auth` must run to check the passwords. The service does not receive the Authorization header, but verified-consumer.")
	if len(r.passwordFiles) > 1 {
		n.Differs("A user from another file receives status 403, not 401.")
	}
	realm = strings.Map(func(c rune) rune {
		if c < ' ' || c > '~' || c == '"' || c == '\\' {
			return -1
		}
		return c
	}, realm)
	policy.Basic = &pb.BasicAuth{Realm: realm[:min(len(realm), 128)]}
	users := r.usersOf(file)
	if users.todo != "" {
		file.Manual("%s", users.todo)
	}
	if len(users.consumers) == 0 && users.plan == "" {
		return
	}
	networks := policy.GetAllow()
	if policy.Allow = nil; len(networks) == 0 {
		networks = []*pb.AccessRule{nil}
	}
	for _, network := range networks {
		if users.plan != "" {
			policy.Allow = append(policy.Allow, &pb.AccessRule{Clients: network.GetClients(), Plans: []string{users.plan}})
		}
		for names := range slices.Chunk(users.consumers, 64) {
			policy.Allow = append(policy.Allow, &pb.AccessRule{Clients: network.GetClients(), Consumers: names})
		}
	}
}

const maxUsers = 1000

func (c *converter) usersOf(n *node) *userFile {
	name := n.arg(0)
	if f := c.users[name]; f != nil {
		return f
	}
	f := &userFile{}
	c.users[name] = f
	lines, _ := c.data(name)
	var without []string
	if strings.Count(lines, "\n") > maxUsers {
		lines = ""
	}
	for line := range strings.Lines(lines) {
		username, rest, ok := strings.Cut(strings.TrimSpace(line), ":")
		if !ok || strings.HasPrefix(username, "#") {
			continue
		}
		hash, _, _ := strings.Cut(rest, ":")
		if apr1.IsHash(hash) {
			c.result.Default("Some passwords have apr1 (MD5) hashes, which work but are weak. Replace them with `supercluster consumer password NAME`.")
		}
		u := c.consumers[username]
		if u == nil {
			u = &user{name: c.result.Name("consumer", username), hash: hash}
			c.consumers[username] = u
			consumer := &pb.Consumer{Name: u.name, Username: username, PasswordHash: hash}
			if hash == "" || conversion.Check(consumer) != nil {
				u.hash = ""
			} else {
				c.addBackend(consumer, n)
			}
		} else if u.hash != "" && u.hash != hash {
			without = append(without, c.result.Name("consumer", username)) // the same name with another password
			f.consumers = append(f.consumers, without[len(without)-1])
			continue
		}
		if f.consumers = append(f.consumers, u.name); u.hash == "" {
			without = append(without, u.name)
		}
	}
	switch {
	case len(f.consumers) == 0:
		f.todo = "No users could be read from the file. Import them with `supercluster consumer import`. Every consumer of the namespace with a password has access."
		if len(c.passwordFiles) > 1 {
			f.plan = c.result.Name("plan", path.Base(name))
			f.todo = "No users could be read from the file. Import them with `supercluster consumer import`, and run `supercluster consumer set NAME --plan " + f.plan + "` for each."
		}
	case len(without) > 0:
		f.todo = "Only bcrypt and apr1 hashes can be imported, one for each user name. Run `supercluster consumer password NAME` for: " + strings.Join(without[:min(len(without), 20)], ", ") + "."
	}
	return f
}
