package nginx

import (
	"errors"
	"io"
	"strings"
	"sync/atomic"

	crossplane "github.com/nginxinc/nginx-go-crossplane"

	"supercluster/migrate/conversion"
)

// A statement is a directive as it is written in one file.
type statement struct {
	at      conversion.Position
	words   []string
	isBlock bool
	block   []*statement
	// entry is created when the statement is first used.
	entry  *conversion.Directive
	secret bool
}

// stoppable lets the parser end the lexer's goroutine without reading the rest of the text.
type stoppable struct {
	io.Reader
	stopped atomic.Bool
}

func (s *stoppable) Read(p []byte) (int, error) {
	if s.stopped.Load() {
		return 0, io.EOF
	}
	return s.Reader.Read(p)
}

type parser struct {
	tokens <-chan crossplane.NgxToken
	at     conversion.Position
	count  int
}

// parse returns the statements of one file.
func parse(file, text string) ([]*statement, error) {
	input := &stoppable{Reader: strings.NewReader(withoutLua(text))}
	p := parser{tokens: crossplane.Lex(input), at: conversion.Position{File: file, Line: 1}}
	defer func() {
		input.stopped.Store(true)
		for range p.tokens { // the lexer ends once its tokens are taken
		}
	}()
	return p.block(nil, 0)
}

var unescaper = strings.NewReplacer(`\\`, `\`, `\"`, `"`, `\'`, `'`, `\n`, "\n", `\r`, "\r", `\t`, "\t")

// block reads statements up to the end of the block that opener starts, or of the file.
func (p *parser) block(opener *statement, depth int) ([]*statement, error) {
	if depth > maxDepth {
		return nil, conversion.Invalid(p.at, "blocks are nested more than %d levels deep", maxDepth)
	}
	var all []*statement
	var open *statement
	for t := range p.tokens {
		newLine := t.Line > p.at.Line
		p.at.Line = t.Line
		if t.Error != nil {
			return nil, p.lexerError(t.Error, opener, open)
		}
		if !t.IsQuoted && strings.HasPrefix(t.Value, "#") {
			continue
		}
		if open != nil && newLine && open.isPlaceholder() {
			open = nil
		}
		switch mark := !t.IsQuoted && (t.Value == ";" || t.Value == "{" || t.Value == "}"); {
		case !mark && open == nil:
			if p.count++; p.count > maxDirectives {
				return nil, tooManyDirectives(p.at)
			}
			open = &statement{at: p.at, words: []string{unescaper.Replace(t.Value)}}
			all = append(all, open)
		case !mark:
			if newLine && !t.IsQuoted && open.cannotContinueWith(t.Value) {
				return nil, unterminated(open)
			}
			open.words = append(open.words, unescaper.Replace(t.Value))
		case t.Value == "}" && open != nil && !open.isPlaceholder():
			return nil, unterminated(open)
		case t.Value == "}":
			return all, nil
		case open == nil:
			return nil, unexpected(p.at, `unexpected "`+t.Value+`"`)
		case t.Value == "{":
			var err error
			open.isBlock = true
			if open.block, err = p.block(open, depth+1); err != nil {
				return nil, err
			}
			open = nil
		default:
			open = nil
		}
	}
	if open != nil && !open.isPlaceholder() {
		return nil, unterminated(open)
	}
	return all, nil
}

func (p *parser) lexerError(err error, opener, open *statement) error {
	what := err.Error()
	if e, ok := errors.AsType[*crossplane.ParseError](err); ok {
		what = e.What
	}
	switch {
	case !strings.Contains(what, "end of file") || opener == nil:
		return unexpected(p.at, what)
	case open != nil:
		return unterminated(open)
	}
	return conversion.Invalid(opener.at, "the block of %.40q is not closed", opener.words[0]).WithHint(`add the missing "}"`)
}

func unexpected(at conversion.Position, what string) error {
	return conversion.Invalid(at, "%s", what).WithHint("check the file with `nginx -t`; render a template with {{ }} before you import it")
}

func unterminated(s *statement) error {
	return conversion.Invalid(s.at, `%.40q is not terminated by ";"`, s.words[0]).WithHint("add the semicolon, or close the quotation")
}

func tooManyDirectives(at conversion.Position) error {
	return conversion.Invalid(at, "the configuration has more than %d directives", maxDirectives).WithHint("import its servers separately")
}

// isPlaceholder reports whether the statement is an unset environment variable that stands for directives.
func (s *statement) isPlaceholder() bool {
	return len(s.words) == 1 && environmentName().FindString(s.words[0]) == s.words[0] && s.words[0] != ""
}

// cannotContinueWith reports whether a word at the start of a line shows that a semicolon is missing.
// The arguments of directives with a fixed verdict are not checked, so they could swallow an access rule.
func (s *statement) cannotContinueWith(word string) bool {
	_, fixed := fixedVerdicts()[s.words[0]]
	_, isDirective := converted()[word]
	return fixed && isDirective
}

// withoutLua empties the blocks of Lua code, which do not follow the syntax of NGINX. It keeps line numbers.
func withoutLua(text string) string {
	const suffix = "_by_lua_block"
	var b strings.Builder
	for {
		at := strings.Index(text, suffix)
		if at < 0 {
			return b.String() + text
		}
		line := text[strings.LastIndexByte(text[:at], '\n')+1 : at]
		at += len(suffix)
		b.WriteString(text[:at])
		text = text[at:]
		brace := strings.IndexAny(text[:min(len(text), 256)], "{;")
		if strings.ContainsAny(line, `#"'`) || brace < 0 || text[brace] != '{' {
			continue
		}
		end := brace + 1 + luaLength(text[brace+1:])
		b.WriteString(text[:brace+1] + strings.Repeat("\n", strings.Count(text[brace:end], "\n")))
		text = text[end:]
	}
}

// luaLength returns the offset of the brace that ends a block of Lua code.
func luaLength(code string) int {
	skipTo := func(i int, end string) int {
		if n := strings.Index(code[i:], end); n >= 0 {
			return i + n + len(end) - 1
		}
		return len(code)
	}
	for i, depth := 0, 0; i < len(code); i++ {
		level, isBracket := strings.CutPrefix(strings.TrimPrefix(code[i:], "--"), "[")
		after := level
		if isBracket {
			after = strings.TrimLeft(level, "=")
		}
		switch c := code[i]; {
		case isBracket && strings.HasPrefix(after, "["): // a long string or comment, such as [==[ ... ]==]
			i = skipTo(i, "]"+level[:len(level)-len(after)]+"]")
		case strings.HasPrefix(code[i:], "--"):
			i = skipTo(i, "\n")
		case c == '"' || c == '\'':
			for i++; i < len(code) && code[i] != c; i++ {
				if code[i] == '\\' {
					i++
				}
			}
		case c == '{':
			depth++
		case c == '}':
			if depth--; depth < 0 {
				return i
			}
		}
	}
	return len(code)
}
