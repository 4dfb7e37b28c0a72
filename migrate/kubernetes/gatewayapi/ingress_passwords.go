package gatewayapi

import (
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
)

// maxUsers limits the consumers for one Secret.
const maxUsers = 1000

// readBasic turns the users in auth-secret into consumers, which only the policies for that Secret accept.
func (a *annotations) readBasic() {
	const name = "auth-secret"
	a.taken["auth-realm"] = true
	if a.values["auth-type"] != "basic" {
		return
	}
	format := a.text("auth-secret-type", "auth-file")
	a.taken["auth-type"], a.taken["auth-secret-type"] = true, format == "auth-file" || format == "auth-map"
	secret := a.named(name, "Secret")
	if secret == nil {
		return
	}
	file := secretText(secret, "auth")
	if format == "auth-map" {
		var lines []string
		for _, f := range secret.root.get("data").entries() {
			lines = append(lines, f.key+":"+secretText(secret, f.key))
		}
		file = strings.Join(lines, "\n")
	}
	users := passwordsIn(file)
	if len(users) == 0 || len(users) > maxUsers {
		a.reject(name, "%s must have 1 to %d users, with auth-file under the key auth", secret.Reference, maxUsers)
		return
	}
	a.basic = &pb.BasicAuth{UserSet: label(secret.Name, a.gateway.out.Name, secret.String(), format), Realm: a.values["auth-realm"]}
	if a.valid(targeted(&pb.Access{Basic: a.basic}, checkTarget())) != nil {
		a.basic.Realm = ""
		a.differs("auth-realm", "only ASCII without quotes or backslashes is sent")
	}
	if a.addConsumers(secret.Reference, users) > 0 {
		a.differs(name, "some users cannot log in, because only bcrypt, $apr1$ and {SHA} hashes are accepted")
	}
	if !a.builtin {
		a.differs("auth-type", "with Envoy, requests receive status 503 unless `supercluster auth` is running")
	}
}

// password is a line of an htpasswd file.
type password struct{ user, hash string }

// passwordsIn parses an htpasswd file. As in NGINX, the first line for a user counts.
func passwordsIn(file string) (all []password) {
	seen := map[string]bool{}
	for line := range strings.Lines(file) {
		user, rest, ok := strings.Cut(strings.TrimRight(line, "\r\n"), ":")
		if ok && user != "" && user[0] != '#' && !seen[user] {
			hash, _, _ := strings.Cut(rest, ":")
			all, seen[user] = append(all, password{user, hash}), true
		}
	}
	return all
}

// addConsumers returns the number of users that it has left out. It does not say why, since that could reveal a password.
func (a *annotations) addConsumers(secret Reference, users []password) (unusable int) {
	g, set := a.gateway, a.basic.GetUserSet()
	for _, p := range users {
		m := &pb.Consumer{Name: label("user", set, p.user), Username: set + ":" + p.user, Plan: set, PasswordHash: p.hash}
		switch {
		case g.names[m.GetName()], conversion.IsLocked(p.hash):
		case p.hash == "" || a.valid(m) != nil:
			unusable++
		default:
			g.names[m.GetName()], g.policies = true, append(g.policies, a.cluster.document(g.served, secret, m.GetName(), m))
		}
	}
	return unusable
}
