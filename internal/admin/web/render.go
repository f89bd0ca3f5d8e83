package web

import (
	"bytes"
	"html/template"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"
)

// templates has each file of the directory together with the shared ones, by name. A node that nobody looks at parses none.
var templates = sync.OnceValue(func() map[string]*template.Template {
	shared := template.Must(template.New("").Funcs(formats).ParseFS(files, "templates/shared/*"))
	entries, _ := files.ReadDir("templates") // it is embedded
	all := map[string]*template.Template{}
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), ".html"); ok {
			all[name] = template.Must(template.Must(shared.Clone()).ParseFS(files, "templates/"+e.Name()))
		}
	}
	return all
})

func render(w http.ResponseWriter, status int, name string, data any) {
	var b bytes.Buffer
	if err := templates()[name].ExecuteTemplate(&b, "page", data); err != nil {
		http.Error(w, "cannot render the page: "+err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_, _ = b.WriteTo(w) // the browser is gone
}

// mediaTypes replaces the system's table, which may be wrong.
var mediaTypes = map[string]string{".css": "text/css; charset=utf-8", ".js": "text/javascript", ".svg": "image/svg+xml"}

func serveStatic(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("file")
	content, err := files.ReadFile("static/" + name)
	if err != nil {
		http.NotFound(w, r)
		return
	}
	if name == "pages.css" {
		content = append(content, furtherColours()...)
	}
	w.Header().Set("Content-Type", mediaTypes[path.Ext(name)])
	w.Header().Set("Cache-Control", "no-cache")
	w.Header().Set("ETag", `"`+digest(string(content))+`"`)
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(content))
}
