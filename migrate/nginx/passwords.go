package nginx

import (
	"path"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/security/apr1"
	"supercluster/migrate/conversion"
)

// A user is a consumer that was made from a line of a password file.
type user struct {
	consumer *pb.Consumer
	// admitted is set once a file has the user without a lock, and hash is the hash in that file.
	admitted bool
	hash     string
}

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
	n.Differs("%sThe service does not receive the Authorization header, but verified-consumer.",
		r.result.ByEngine("`supercluster auth` must run to check the passwords. ", ""))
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
		r.unreadable(file, conversion.PasswordFile, file.arg(0), users.todo+r.result.ConsumerCaveat())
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
	lines, readable := c.data(name)
	if strings.Count(lines, "\n") > maxUsers {
		lines, readable = "", false
	}
	var without []string
	seen := map[string]bool{} // NGINX reads only the first line of a user
	for line := range strings.Lines(lines) {
		username, rest, ok := strings.Cut(strings.TrimRight(line, " \t\r\n"), ":")
		if !ok || strings.IndexAny(username, "# \t") == 0 || seen[username] {
			continue
		}
		seen[username] = true
		hash, _, _ := strings.Cut(rest, ":")
		if consumer := c.consumerOf(n, username, hash); consumer != nil {
			if f.consumers = append(f.consumers, consumer.GetName()); consumer.GetPasswordHash() == "" {
				without = append(without, consumer.GetName())
			}
		}
	}
	switch {
	case len(f.consumers) == 0 && readable:
		// Without a rule, the policy would admit the consumers of an earlier import.
		f.plan = c.result.Name("plan", path.Base(name))
		n.Differs("The file has no user who can log in. To admit a consumer, run `supercluster consumer set NAME --plan %s`.%s",
			f.plan, c.result.ConsumerCaveat())
	case len(f.consumers) == 0:
		f.todo = "No users could be read from the file. Import them with `supercluster consumer import`. Every consumer of the namespace with a password has access."
		if len(c.passwordFiles) > 1 {
			f.plan = c.result.Name("plan", path.Base(name))
			f.todo = "No users could be read from the file. Import them with `supercluster consumer import`, and run `supercluster consumer set NAME --plan " + f.plan + "` for each."
		}
	case len(without) > 0:
		f.todo = "Only bcrypt, apr1 and {SHA} hashes can be imported, one for each user name. Run `supercluster consumer password NAME` for: " +
			strings.Join(without[:min(len(without), 20)], ", ") + "."
	}
	return f
}

// consumerOf returns the consumer for a line of a password file, or nil if the user is locked. A user
// without a usable hash also gets a document, which removes the password of an earlier import.
func (c *converter) consumerOf(n *node, username, hash string) *pb.Consumer {
	add := func(login string) *pb.Consumer {
		consumer := &pb.Consumer{Name: c.result.Name("consumer", username), Username: login}
		c.addBackend(consumer, n)
		return consumer
	}
	u := c.consumers[username]
	if u == nil {
		u = &user{consumer: add(username)}
		c.consumers[username] = u
	}
	switch {
	case conversion.IsLocked(hash):
		return nil
	case u.admitted && u.consumer.GetPasswordHash() == "":
		return u.consumer
	case u.admitted && u.hash != hash:
		return add("") // the same name with another password
	}
	if apr1.IsHash(hash) {
		c.result.Default("Some passwords have apr1 (MD5) hashes, which work but are weak. Replace them with `supercluster consumer password NAME`.")
	}
	if apr1.IsSHA(hash) {
		c.result.Default("Some passwords have {SHA} hashes, which work but are weak. " +
			"Replace them with `supercluster consumer password NAME`.")
	}
	u.admitted, u.hash = true, hash
	if u.consumer.PasswordHash = hash; conversion.Check(u.consumer) != nil {
		u.consumer.PasswordHash = ""
	}
	return u.consumer
}
