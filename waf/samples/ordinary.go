// Package samples has requests to measure the firewall with: the attacks that the core rules of OWASP are tested with, and ordinary ones.
// Tests and benchmarks use it, the program does not.
package samples

import (
	"net/url"
	"strconv"
	"strings"

	"supercluster/waf/engine"
)

// Get returns a request of a browser.
func Get(uri string) *engine.Request {
	return &engine.Request{
		Client: "192.0.2.1", Method: "GET", URI: uri, Protocol: "HTTP/1.1", Host: "shop.example",
		Headers: [][2]string{{"host", "shop.example"}, {"user-agent", "Mozilla/5.0"}, {"accept", "*/*"}},
	}
}

// Post returns one with a body.
func Post(kind, body string) *engine.Request {
	r := Get("/form")
	r.Method, r.Body = "POST", []byte(body)
	r.Headers = append(r.Headers, [2]string{"content-type", kind}, [2]string{"content-length", strconv.Itoa(len(body))})
	return r
}

// Ordinary returns requests that are no attacks, by what they are. They are model-written and model-labelled, not recorded traffic.
func Ordinary() map[string]*engine.Request {
	form := func(values ...string) *engine.Request {
		v := url.Values{}
		for n := 0; n < len(values); n += 2 {
			v.Set(values[n], values[n+1])
		}
		return Post("application/x-www-form-urlencoded", v.Encode())
	}
	with := func(method string, r *engine.Request) *engine.Request { r.Method = method; return r }
	return map[string]*engine.Request{
		"a search":            Get("/search?q=" + url.QueryEscape("select a hotel from the list & book it")),
		"a name":              form("name", "Miles O'Brien", "city", "Baile Átha Cliath"),
		"German":              form("text", "Grüße aus Köln – die Prüfung war \"schwer\", oder?"),
		"French":              form("text", "L'été dernier, j'ai mangé à l'hôtel ; c'était bon !"),
		"Japanese":            form("text", "東京の天気は晴れです。明日は？"),
		"Arabic":              form("text", "مرحبا بالعالم"),
		"Russian":             form("text", "Привет, как дела? Всё хорошо!"),
		"emoji":               form("text", "see you 👋 at 8 :-)"),
		"an address":          form("url", "https://shop.example/items?id=5&sort=price"),
		"a mail address":      form("mail", "first.last+tag@mail.example"),
		"a price":             form("price", "1.299,00 €", "discount", "-10 %"),
		"a phone number":      form("phone", "+49 (221) 123-456 / 7"),
		"a password":          form("user", "ann", "password", "k#9!vT_pL2$mQ"),
		"prose":               form("text", "We will drop off the table and chairs on Monday. Update: the union meeting is at 5; where is the room?"),
		"a long text":         form("text", strings.Repeat("The quick brown fox jumps over the lazy dog. ", 200)),
		"a page number":       Get("/items?page=2&sort=-created_at&filter[color]=red&filter[size]=42"),
		"a date":              Get("/report?from=2026-01-01T00:00:00Z&to=2026-02-01T00:00:00%2B01:00"),
		"coordinates":         Get("/map?at=50.9375,6.9603&zoom=12"),
		"an id":               Get("/items/5f1f7bca-6d1e-4a3e-9d3b-0a9be1b0a111"),
		"JSON":                Post("application/json", `{"name": "Shoes", "price": 99.5, "tags": ["red", "new"], "in": {"stock": true, "since": null}}`),
		"JSON of an API":      Post("application/vnd.api+json", `{"data": {"type": "items", "attributes": {"title": "It's new"}}}`),
		"GraphQL":             Post("application/json", `{"query": "query Item($id: ID!) { item(id: $id) { name price } }", "variables": {"id": "7"}}`),
		"a change":            with("PATCH", Post("application/merge-patch+json", `{"price": 89}`)),
		"a replacement":       with("PUT", Post("application/json", `{"price": 89}`)),
		"a deletion":          with("DELETE", Get("/items/7")),
		"a text":              Post("text/plain", "one line\nand another"),
		"bytes":               Post("application/octet-stream", "\x00\x01\xff\xfe some bytes"),
		"an upload":           Post("multipart/form-data; boundary=x", "--x\r\nContent-Disposition: form-data; name=\"file\"; filename=\"photo.jpg\"\r\nContent-Type: image/jpeg\r\n\r\n\xff\xd8\xff\xe0 bytes\r\n--x--\r\n"),
		"a request for pages": Get("/static/app.3f2a.js?v=12"),
	}
}

// Technical returns requests that are no attacks either, and have code, markup or paths in them, as forums and issue trackers get. They are
// made as the ordinary ones are.
func Technical() map[string]*engine.Request {
	all := map[string]*engine.Request{}
	for name, text := range map[string]string{
		"SQL in a question": "Why is SELECT name FROM users WHERE id = 1 so slow?",
		"a shell command":   "Run this first: cd /tmp && ls -la",
		"HTML of an editor": `<p>Hello <b>world</b>, see <a href="https://shop.example">this</a></p>`,
		"Markdown":          "# Steps\n\n1. Open **Settings**\n2. Press `Save`",
		"a relative path":   "The picture is at ../images/logo.png",
		"a Windows path":    `It is saved in C:\Users\Public\report.docx`,
		"a stack trace":     "java.lang.NullPointerException\n\tat shop.Cart.total(Cart.java:42)",
		"a template":        "Dear {{name}}, your order ${id} is on its way",
		"a formula":         "=IF(A1>5; SUM(B1:B9); 0)",
		"an expression":     `^[a-z0-9._-]+@[a-z]+\.[a-z]{2,}$`,
	} {
		all[name] = Post("application/x-www-form-urlencoded", "text="+url.QueryEscape(text))
	}
	return all
}
