package nginx

import (
	"cmp"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"supercluster/internal/base/lazy"
	"supercluster/migrate/conversion"
)

// stockFiles are the contents that are assumed for well-known files that are absent.
var stockFiles = map[string]string{
	"mime.types": "", "fastcgi_params": "", "fastcgi.conf": "", "fastcgi-php.conf": "", "uwsgi_params": "", "scgi_params": "",
	"koi-utf": "", "koi-win": "", "win-utf": "",
	"options-ssl-nginx.conf": "ssl_protocols TLSv1.2 TLSv1.3;",
	"snakeoil.conf":          "ssl_certificate /etc/ssl/certs/ssl-cert-snakeoil.pem; ssl_certificate_key /etc/ssl/private/ssl-cert-snakeoil.key;",
	"proxy_params": `proxy_set_header Host $http_host; proxy_set_header X-Real-IP $remote_addr;
		proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for; proxy_set_header X-Forwarded-Proto $scheme;`,
}

// accessRules matches the paths of included files that probably restrict access.
var accessRules = lazy.Regexp(`(?i)(?:\b|_)(?:(?:allow|deny|block|black|white)-?(?:list|ips?)s?|allow(?:ed)?|deny|blocked|acls?|auth|access|security|waf)(?:\b|_)`)

// missing is the name of the node that stands for directives that could not be read.
const missing = "(missing)"

// A loader builds the tree of directives, with included files in the place of their `include`.
type loader struct {
	*source
	result *conversion.Result
	parsed map[string][]*statement
	open   []string // the chain of files that are being included
	count  int
}

func load(src *source, result *conversion.Result) (*node, error) {
	l := loader{source: src, result: result, parsed: map[string][]*statement{}}
	start, root := conversion.Position{File: src.main, Line: 1}, implicit("main")
	unreadable, err := l.file(root, src.main, start, 0)
	result.HasSecrets = result.HasSecrets || len(src.secrets) > 0
	switch {
	case unreadable != nil:
		return nil, conversion.Unreadable(src.main, unreadable)
	case err == nil && len(root.children) == 0:
		return nil, conversion.Invalid(start, "the file has no directives")
	case err == nil:
		err = src.dump.checkComplete(root)
	}
	return root, err
}

// file adds the directives of a file to a block. A file that cannot be read does not end the import.
func (l *loader) file(into *node, file string, from conversion.Position, depth int) (unreadable, err error) {
	identity, err := filepath.EvalSymlinks(l.resolve(file))
	if _, dumped := l.dump.files[file]; err != nil || dumped {
		identity = file
	}
	if at := slices.Index(l.open, identity); at >= 0 {
		return nil, conversion.Invalid(from, "include cycle: %s", strings.Join(with(l.open[at:], identity), " includes ")).WithHint("remove one of the includes")
	}
	statements, known := l.parsed[identity]
	if !known {
		text, err := l.read(file)
		if len(l.open) == 0 {
			text = l.dump.split(text)
		}
		if err == nil {
			text, err = l.substitute(text)
		}
		switch {
		case errors.Is(err, errTooLarge):
			return nil, conversion.Invalid(from, "%v", err).WithHint("import its servers separately")
		case err != nil:
			return err, nil
		case strings.Contains(text, "\x00"):
			return nil, conversion.Invalid(conversion.Position{File: file, Line: 1},
				"the file is binary, or UTF-16 without a byte-order mark").WithHint("save it as UTF-8")
		}
		if statements, err = parse(file, text); err != nil {
			if len(l.open) == 0 {
				err = cmp.Or(conversion.CheckSource(conversion.NGINX, file, text), err)
			}
			return nil, err
		}
		l.parsed[identity] = statements
	}
	l.open = append(l.open, identity)
	defer func() { l.open = l.open[:len(l.open)-1] }()
	return nil, l.add(into, statements, depth)
}

func (l *loader) add(into *node, statements []*statement, depth int) error {
	for _, s := range statements {
		if l.count++; l.count > maxDirectives {
			return tooManyDirectives(s.at)
		}
		if depth > maxDepth {
			return conversion.Invalid(s.at, "blocks and includes are nested more than %d levels deep", maxDepth)
		}
		n := &node{name: s.words[0], args: s.words[1:], isBlock: s.isBlock}
		if keywords()[n.name] && len(n.args) == 1 && !into.holdsData() {
			n.args = []string{strings.ToLower(n.args[0])}
		}
		if into.holdsData() && n.name != "include" {
			n.Directive = into.Directive
			into.adopt(n)
			continue
		}
		if s.entry == nil {
			var text string
			words := l.withoutSecrets(s.words)
			text, s.secret = describe(words)
			s.secret = s.secret || !slices.Equal(words, s.words)
			s.entry = l.result.Directive(s.at, text)
		}
		n.Directive, n.secret = s.entry, s.secret
		if n.secret || n.name == "map" && slices.ContainsFunc(n.args, secretName().MatchString) {
			l.result.HasSecrets = true
		}
		if err := checkShape(n, into); err != nil {
			return err
		}
		var err error
		switch {
		case n.name == "include":
			err = l.include(into, n, depth+1)
		case s.isPlaceholder():
			lack(into, n, "The environment variable is not set. Pass its value with --env, even if it is empty.")
		default:
			into.adopt(n)
			err = l.add(n, s.block, depth+1)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (l *loader) include(into, n *node, depth int) error {
	name := n.arg(0)
	files := l.find(name)
	stock, isStock := stockFiles[filepath.Base(name)]
	isModules := strings.HasPrefix(filepath.Base(filepath.Dir(name)), "modules") && into.within("http") == nil
	switch {
	case len(files) > 0:
		n.Converted()
	case environmentName().MatchString(name):
		lack(into, n, "The path contains an environment variable that is not set. Pass its value with --env.")
	case isGlob(name) && len(l.dump.files) > 0 && !accessRules().MatchString(name):
		n.NotNeeded("No file of the dump matches the pattern.")
		into.adopt(n)
	case isGlob(name) && !accessRules().MatchString(name) && !isModules && len(l.find(filepath.Dir(name))) == 0:
		// NGINX accepts an absent directory, so this is no manual step.
		l.result.AddAbsent(conversion.AbsentFile{Path: l.shown(name), Kind: conversion.IncludedFile, ImportAgain: true})
		n.Differs("The directory does not exist here, so any servers and rules in its files are missing. " +
			"If it has files on the NGINX host, copy them, or import the output of `nginx -T`.")
		into.adopt(n)
	case isGlob(name) && accessRules().MatchString(name):
		l.lackFile(into, n, "No file matches the pattern, whose name suggests access rules. Import again with "+
			"--root, or remove the directive.")
	case isGlob(name):
		n.NotNeeded("No file matches the pattern. If files do on the NGINX host, import again with --root.")
		into.adopt(n)
	case isStock:
		n.Differs("The file does not exist here, so its stock contents are assumed.")
		statements, err := parse(name, stock)
		for _, s := range statements {
			s.entry = n.Directive
		}
		into.adopt(n)
		return errors.Join(err, l.add(into, statements, depth))
	default:
		l.lackFile(into, n, "The file does not exist. Import again with --root, or with the file next to the configuration.")
	}
	for _, file := range files {
		if l.count++; l.count > maxDirectives {
			return tooManyDirectives(n.Position)
		}
		unreadable, err := l.file(into, file, n.Position, depth)
		if err != nil {
			return err
		}
		if unreadable != nil {
			lack(into, n, "Cannot read "+file+": "+unreadable.Error()+". Make it readable and import again.")
		}
	}
	return nil
}

// lackFile is lack for an include whose file is absent.
func (l *loader) lackFile(block, n *node, why string) {
	l.result.Lacks(n.Directive, conversion.IncludedFile, l.shown(n.arg(0)), "%s", why)
	block.adopt(&node{Directive: n.Directive, name: missing})
}

// lack records that a block has directives that could not be read.
func lack(block, n *node, why string) {
	n.Manual("%s", why)
	block.adopt(&node{Directive: n.Directive, name: missing})
}
