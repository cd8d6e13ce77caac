package etf

import (
	"cmp"
	"net/netip"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"ergo.services/ergo/gen"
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
	Module                                  gen.Atom `etf:"__struct__"`
	Scheme, Userinfo, Path, Query, Fragment string
	Host                                    *string
	Port                                    string `etf:",decimal"`
	Rest                                    Map    `etf:",rest"`
}

var percentEscape = regexp.MustCompile(`%[[:xdigit:]]{2}`)

// isFromErlang reports whether a map comes from uri_string:parse/1, and would be misread as the fields of a url.URL.
func (u parsedURI) isFromErlang() bool {
	host := *cmp.Or(u.Host, new(string))
	address, _ := netip.ParseAddr(host)
	isOpaque := u.Scheme != "" && u.Host == nil && u.Path != "" && u.Path[0] != '/'
	isEscaped := percentEscape.MatchString(u.Path+" "+u.Fragment) && !strings.ContainsAny(u.Path, " ?#")
	fields, _ := structInfoOf(reflect.TypeFor[url.URL]())
	hasGoKey := slices.ContainsFunc(u.Rest, func(p Pair) bool { return fields.find(displayText(p.Key)) >= 0 })
	return u.Module == "" && !hasGoKey && (u.Port+u.Query+u.Userinfo != "" || address.Is6() || isOpaque || isEscaped)
}

// decodeURL accepts text, a parsed URI, and the fields of a url.URL.
func decodeURL(r *Reader, v reflect.Value) error {
	if r.hasFields() {
		var uri parsedURI
		if ahead := *r; ahead.into(&uri) != nil || !uri.isFromErlang() {
			return newKindDecoder(v.Type())(r, v)
		}
	}
	return storeTerm(storeURL)(r, v)
}

func storeURL(v reflect.Value, term any) error {
	var text string
	if _, isMap := term.(Map); isMap || Convert(term, &text) != nil {
		var uri parsedURI
		if err := Convert(term, &uri); err != nil {
			return err
		}
		if uri.Module != "" && uri.Module != moduleURI {
			return valueErrorf("not a URI")
		}
		text = uri.text()
	}
	u, err := url.Parse(text)
	if err == nil {
		v.Set(reflect.ValueOf(*u))
	}
	return err
}

// text returns the text of a URI, as URI.to_string and uri_string:recompose/1 do.
func (u parsedURI) text() string {
	text, isElixir := u.Path, u.Module == moduleURI
	if u.Host != nil && (*u.Host != "" || !isElixir) {
		host := *u.Host
		if strings.Count(host, ":") > 1 && host[0] != '[' {
			host = "[" + host + "]"
		}
		if u.Userinfo != "" {
			host = u.Userinfo + "@" + host
		}
		isDefault := u.Port == "0" || u.Port == "80" && u.Scheme == "http" || u.Port == "443" && u.Scheme == "https"
		if u.Port != "" && !(isElixir && isDefault) {
			host += ":" + u.Port
		}
		if text != "" && text[0] != '/' && !isElixir {
			text = "/" + text
		}
		text = "//" + host + text
	}
	if u.Scheme != "" {
		text = u.Scheme + ":" + text
	}
	if u.Query != "" {
		text += "?" + u.Query
	}
	if u.Fragment != "" {
		text += "#" + u.Fragment
	}
	return text
}
