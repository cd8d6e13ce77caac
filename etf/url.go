package etf

import (
	"net/netip"
	"net/url"
	"reflect"
	"regexp"
	"strings"
)

// adaptURL converts a url.URL to text.
func adaptURL(t reflect.Type) *adapter {
	if t != reflect.TypeFor[url.URL]() {
		return nil
	}
	return &adapter{as: stringType, value: urlText, store: decodeURL}
}

func urlText(v reflect.Value) (any, error) {
	u := v.Interface().(url.URL)
	return u.String(), nil
}

// parsedURI has the parts of an Elixir URI, and of a result of uri_string:parse/1.
type parsedURI struct {
	Module                                  Atom `etf:"__struct__"`
	Scheme, Userinfo, Path, Query, Fragment string
	Host                                    *string
	Port                                    string `etf:",decimal"`
	Rest                                    Map    `etf:",rest"`
}

var percentEscape = regexp.MustCompile(`%[[:xdigit:]]{2}`)

// decodeURL accepts text, a parsed URI, and the fields of a url.URL.
func decodeURL(r *Reader, v reflect.Value) error {
	if r.hasFields() && !r.isErlangURI() {
		return newKindDecoder(v.Type())(r, v)
	}
	return storeTerm(storeURL)(r, v)
}

// isErlangURI reports whether the next term is a result of uri_string:parse/1 that would be misread as the fields of a
// url.URL. It consumes no input.
func (r *Reader) isErlangURI() bool {
	ahead := *r
	var u parsedURI
	if err := ahead.into(&u); err != nil || u.Module != "" {
		return false
	}
	goFields, _ := structInfoOf(reflect.TypeFor[url.URL]())
	for _, pair := range u.Rest {
		if goFields.find(displayText(pair.Key)) >= 0 { // only a url.URL has a key such as raw_query
			return false
		}
	}
	if u.Port != "" || u.Query != "" || u.Userinfo != "" { // a url.URL has no fields with these names
		return true
	}
	if u.Host != nil {
		if address, _ := netip.ParseAddr(*u.Host); address.Is6() { // a url.URL has brackets around the address
			return true
		}
	} else if u.Scheme != "" && u.hasRelativePath() { // a url.URL has no path for mailto:ada@example.org
		return true
	}
	// A url.URL holds the path and the fragment decoded, and Erlang leaves them percent-encoded.
	if strings.ContainsAny(u.Path, " ?#") {
		return false
	}
	return percentEscape.MatchString(u.Path) || percentEscape.MatchString(u.Fragment)
}

func (u parsedURI) hasRelativePath() bool { return u.Path != "" && u.Path[0] != '/' }

func storeURL(v reflect.Value, term any) error {
	u, err := urlOf(term)
	if err == nil {
		v.Set(reflect.ValueOf(*u))
	}
	return err
}

// urlOf converts text or a parsed URI.
func urlOf(term any) (*url.URL, error) {
	if _, isMap := term.(Map); !isMap {
		var text string
		if Convert(term, &text) == nil {
			return url.Parse(text)
		}
	}
	var uri parsedURI
	if err := Convert(term, &uri); err != nil {
		return nil, err
	}
	if uri.Module != "" && uri.Module != moduleURI {
		return nil, valueErrorf("not a URI")
	}
	u, err := url.Parse(uri.text())
	if err != nil {
		return nil, err
	}
	// A delimiter in the wrong part, such as a slash in the userinfo, would make something else the host.
	if host, _ := url.PathUnescape(uri.hostAndPort()); u.Host != host {
		return nil, valueErrorf("the parts of the URI don't have the host %q", host)
	}
	return u, nil
}

// hasAuthority reports whether the text of the URI has a part that starts with "//".
func (u parsedURI) hasAuthority() bool {
	if u.Host == nil {
		return false
	}
	if *u.Host != "" || u.Module != moduleURI {
		return true
	}
	return u.Scheme != "" && strings.HasPrefix(u.Path, "//") // without the empty host, the path would supply one
}

// hostAndPort returns the text for the Host field of a url.URL.
func (u parsedURI) hostAndPort() string {
	if !u.hasAuthority() {
		return ""
	}
	host := *u.Host
	if strings.Count(host, ":") > 1 && host[0] != '[' {
		host = "[" + host + "]"
	}
	if u.Port == "" || u.hasImpliedPort() {
		return host
	}
	return host + ":" + u.Port
}

// hasImpliedPort reports whether the port is left out of the text. Elixir fills in the scheme's port, but Erlang doesn't.
func (u parsedURI) hasImpliedPort() bool {
	isDefault := u.Scheme == "http" && u.Port == "80" || u.Scheme == "https" && u.Port == "443"
	return u.Module == moduleURI && (isDefault || u.Port == "0")
}

// text returns the text of a URI, as URI.to_string and uri_string:recompose/1 do.
func (u parsedURI) text() string {
	var text string
	if u.Scheme != "" {
		text = u.Scheme + ":"
	}
	if u.hasAuthority() {
		text += "//"
		if u.Userinfo != "" {
			text += u.Userinfo + "@"
		}
		text += u.hostAndPort()
		if u.hasRelativePath() {
			text += "/"
		}
	}
	text += u.Path
	if u.Query != "" {
		text += "?" + u.Query
	}
	if u.Fragment != "" {
		text += "#" + u.Fragment
	}
	return text
}
