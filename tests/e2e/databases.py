"""Small databases in the shapes in which people bring them: what other tools, programs and versions leave behind.

Each is a function that fills an open connection; its name says what is special.  Marks beside it say how its file is made.
"""
import random
import sqlite3
import subprocess

SHAPES = []


def shape(**how):
    """how: encoding, page_size, reserve (bytes at the end of each page), pragmas, needs (what a node does not have), use (SQL
    that its program runs later)."""
    def add(fill):
        SHAPES.append((fill.__name__, fill, how))
        return fill
    return add


def sql(name, text, **how):
    SHAPES.append((name, lambda c: c.executescript(text), how))


def compare_root(a, b):
    a, b = a.lower(), b.lower()
    return (a > b) - (a < b)


def open_with_everything(path):
    """A connection of the program that made the files: with its own collations and functions."""
    c = sqlite3.connect(path)
    c.create_collation("icu_root", compare_root)
    c.create_collation("LOCALIZED", compare_root)
    c.create_function("slug", 1, lambda t: str(t).lower().replace(" ", "-"), deterministic=True)
    return c


def make(path, fill, encoding="UTF-8", page_size=4096, reserve=0, pragmas="", needs=None, use=None):
    if reserve:
        subprocess.run(["sqlite3", path, ".filectrl reserve_bytes %d" % reserve, "PRAGMA page_size=%d" % page_size,
                        "PRAGMA encoding='%s'" % encoding, "CREATE TABLE z(a)", "DROP TABLE z", "VACUUM"],
                       check=True, stdout=subprocess.DEVNULL)
    c = open_with_everything(path)
    c.executescript("PRAGMA encoding='%s'; PRAGMA page_size=%d; PRAGMA synchronous=OFF; PRAGMA journal_mode=MEMORY; %s" % (encoding, page_size, pragmas))
    fill(c)
    c.commit()
    c.close()
    return path


# --- full-text search -------------------------------------------------------------------------------------------------

WORDS = "INSERT INTO %s VALUES('the quick brown fox'),('jumps over'),('the lazy dog'); DELETE FROM %s WHERE rowid=2;"

sql("fts5", "CREATE TABLE k(a); INSERT INTO k VALUES(1); CREATE VIRTUAL TABLE f USING fts5(x);" + WORDS % ("f", "f"))
sql("fts5_prefix_and_tokenizer", "CREATE VIRTUAL TABLE f USING fts5(x, prefix='2 3', tokenize='porter unicode61 remove_diacritics 2');"
    + WORDS % ("f", "f"))
sql("fts5_trigram", "CREATE VIRTUAL TABLE f USING fts5(x, tokenize=trigram);" + WORDS % ("f", "f"))
sql("fts5_contentless", "CREATE VIRTUAL TABLE f USING fts5(x, content=''); INSERT INTO f(rowid,x) VALUES(7,'hello'),(9,'other');")
sql("fts5_without_sizes", "CREATE VIRTUAL TABLE f USING fts5(x, detail=none, columnsize=0);" + WORDS % ("f", "f"))
sql("fts5_external_content", """
    CREATE TABLE notes(id INTEGER PRIMARY KEY, title, body);
    CREATE VIRTUAL TABLE notes_fts USING fts5(title, body, content='notes', content_rowid='id');
    CREATE TRIGGER notes_ai AFTER INSERT ON notes BEGIN
      INSERT INTO notes_fts(rowid, title, body) VALUES (new.id, new.title, new.body);
    END;
    CREATE TRIGGER notes_ad AFTER DELETE ON notes BEGIN
      INSERT INTO notes_fts(notes_fts, rowid, title, body) VALUES('delete', old.id, old.title, old.body);
    END;
    INSERT INTO notes VALUES(3,'hello','one'),(12,'other','two'),(13,'third','hello'); DELETE FROM notes WHERE id=12;""")
sql("fts5_content_by_rowid", """
    CREATE TABLE t(a); INSERT INTO t VALUES('one'),('two'),('three'); DELETE FROM t WHERE a='one';
    CREATE VIRTUAL TABLE f USING fts5(a, content='t'); INSERT INTO f(rowid,a) SELECT rowid,a FROM t;""", page_size=1024)
sql("fts5_content_is_gone", """
    CREATE TABLE d(id INTEGER PRIMARY KEY, x); CREATE VIRTUAL TABLE f USING fts5(x, content='d', content_rowid='id');
    INSERT INTO f(rowid,x) VALUES(1,'a b'); DROP TABLE d; CREATE TABLE k(a); INSERT INTO k VALUES(5);""")
sql("fts5_vocabulary", "CREATE VIRTUAL TABLE f USING fts5(x);" + WORDS % ("f", "f") +
    "CREATE VIRTUAL TABLE fv USING fts5vocab(f, 'row'); CREATE VIRTUAL TABLE fi USING fts5vocab(f, instance);")
sql("fts5_using_on_its_own_line", "CREATE VIRTUAL TABLE f\nUSING\n fts5(\r\n  x -- the text\n , y UNINDEXED\n);"
    "INSERT INTO f(rowid,x,y) VALUES(7,'hello','more');")
sql("fts5_odd_names", """CREATE VIRTUAL TABLE "my ""search"" table" USING fts5("the text", 'select');
    INSERT INTO "my ""search"" table" VALUES('hello','it''s');""")
sql("fts3", "CREATE VIRTUAL TABLE f USING fts3(x, tokenize=porter);" + WORDS % ("f", "f"))
sql("fts4", "CREATE VIRTUAL TABLE f USING fts4(x, prefix='2,4', order=desc);" + WORDS % ("f", "f") +
    "INSERT INTO f(f) VALUES('optimize'); CREATE VIRTUAL TABLE terms USING fts4aux(f);")
sql("fts4_external_content", """CREATE TABLE t(a); INSERT INTO t(rowid,a) VALUES(5,'hello there'),(9,'x');
    CREATE VIRTUAL TABLE f USING fts4(content='t', a); INSERT INTO f(f) VALUES('rebuild');""")
sql("fts4_contentless", """CREATE VIRTUAL TABLE f USING fts4(content='', a); INSERT INTO f(docid,a) VALUES(5,'hello there');""")
sql("fts5_utf16", "CREATE VIRTUAL TABLE f USING fts5(x); INSERT INTO f VALUES('gr\u00f6\u00dfer hello');", encoding="UTF-16le")

# --- space and other modules ------------------------------------------------------------------------------------------

sql("rtree", "CREATE VIRTUAL TABLE r USING rtree(id, x0, x1, y0, y1, +name TEXT);"
    "INSERT INTO r VALUES(3,1,2,3,4,'a'),(9,5,6,7,8,'b'); DELETE FROM r WHERE id=3;")
sql("rtree_of_integers", "CREATE VIRTUAL TABLE r USING rtree_i32(id, a, b); INSERT INTO r VALUES(1,2,3);")
sql("geometry_columns", """CREATE TABLE spatial_ref_sys(srid INTEGER PRIMARY KEY, srs); INSERT INTO spatial_ref_sys VALUES(4326,'WGS 84');
    CREATE TABLE features(fid INTEGER PRIMARY KEY AUTOINCREMENT, geom BLOB);
    INSERT INTO features(geom) VALUES(x'47500001e6100000'),(NULL);
    CREATE VIRTUAL TABLE rtree_features_geom USING rtree(id, minx, maxx, miny, maxy);
    INSERT INTO rtree_features_geom VALUES(1,0,1,0,1);""", pragmas="PRAGMA application_id=1196444487; PRAGMA user_version=10300;")


@shape(page_size=8192)
def module_that_is_not_there(c):
    """As extensions for vectors leave it: its tables are ordinary ones to everybody else."""
    c.executescript("""CREATE TABLE k(a); INSERT INTO k VALUES(1);
        CREATE TABLE g_chunks(chunk_id INTEGER PRIMARY KEY AUTOINCREMENT, size INTEGER); INSERT INTO g_chunks VALUES(4,1024);
        CREATE TABLE g_rowids(rowid INTEGER PRIMARY KEY AUTOINCREMENT, id); INSERT INTO g_rowids VALUES(2,'x');
        PRAGMA writable_schema=ON;
        INSERT INTO sqlite_master VALUES('table','g','g',0,'CREATE VIRTUAL TABLE g USING vec0(e float[3])');
        PRAGMA writable_schema=OFF;""")


# --- files ------------------------------------------------------------------------------------------------------------

SOME = """CREATE TABLE t(a, b TEXT); INSERT INTO t VALUES(1,'one'),(2.5,'gr\u00f6\u00dfer \U0001f600'),(x'00ff',NULL),('',''),(9,'last');
    DELETE FROM t WHERE a=1; CREATE INDEX i ON t(b); INSERT INTO t(rowid,a) VALUES(-5,'low'),(1099511627776,'high');"""

for _size in (512, 1024, 2048, 8192, 16384, 32768, 65536):
    sql("pages_of_%d" % _size, SOME + "INSERT INTO t VALUES(zeroblob(70000),hex(zeroblob(5000)));", page_size=_size)
sql("reserved_bytes", SOME, reserve=32)
sql("reserved_bytes_in_small_pages", SOME, reserve=16, page_size=1024)
sql("utf16le", SOME, encoding="UTF-16le")
sql("utf16be", SOME + "CREATE VIEW v AS SELECT a FROM t -- all of it", encoding="UTF-16be")
sql("utf16_small_pages", SOME, encoding="UTF-16be", page_size=512)
sql("auto_vacuum", SOME, pragmas="PRAGMA auto_vacuum=FULL;")
sql("incremental_vacuum", SOME + "DELETE FROM t WHERE a='low'", pragmas="PRAGMA auto_vacuum=INCREMENTAL;", page_size=1024)
sql("wal", SOME, pragmas="PRAGMA journal_mode=WAL;")
sql("versions_in_the_header", SOME, pragmas="PRAGMA user_version=-7; PRAGMA application_id=252006674;")
sql("nothing_at_all", "CREATE TABLE z(a); DROP TABLE z")

# --- programs ---------------------------------------------------------------------------------------------------------

sql("migrations_of_a_web_framework", """
    CREATE TABLE IF NOT EXISTS "django_migrations" ("id" integer NOT NULL PRIMARY KEY AUTOINCREMENT, "app" varchar(255) NOT NULL, "applied" datetime NOT NULL);
    INSERT INTO django_migrations(app,applied) VALUES('auth','2024-01-01 00:00:00.123456');
    CREATE TABLE "new__app_item" ("id" integer NOT NULL PRIMARY KEY AUTOINCREMENT, "price" decimal NOT NULL, "data" text NULL CHECK ((JSON_VALID("data") OR "data" IS NULL)), "owner_id" bigint NULL REFERENCES "app_owner" ("id") DEFERRABLE INITIALLY DEFERRED);
    INSERT INTO new__app_item(id,price,data) VALUES(41,9.99,'{"a":1}'); ALTER TABLE new__app_item RENAME TO app_item;
    CREATE TABLE app_owner(id integer PRIMARY KEY); CREATE INDEX "app_item_owner_id_1a2b" ON "app_item" ("owner_id");""")
sql("schema_migrations", """CREATE TABLE "schema_migrations" ("version" varchar NOT NULL PRIMARY KEY);
    INSERT INTO schema_migrations VALUES('20240101000000'),('20230101000000');
    CREATE TABLE "ar_internal_metadata" ("key" varchar NOT NULL PRIMARY KEY, "value" varchar, "created_at" datetime(6) NOT NULL);
    INSERT INTO ar_internal_metadata VALUES('environment','production','2024-01-01');
    CREATE TABLE "posts" ("id" integer PRIMARY KEY AUTOINCREMENT NOT NULL, "title" varchar DEFAULT 'it''s', "at" datetime DEFAULT CURRENT_TIMESTAMP);
    INSERT INTO posts(title, at) VALUES('a','b'); CREATE UNIQUE INDEX "index_posts_on_title" ON "posts" ("title");""")
sql("alembic_and_columns_added", """CREATE TABLE alembic_version (version_num VARCHAR(32) NOT NULL, CONSTRAINT alembic_version_pkc PRIMARY KEY (version_num));
    INSERT INTO alembic_version VALUES('ae1027a6acf'); CREATE TABLE u(a); INSERT INTO u VALUES(1);
    ALTER TABLE u ADD COLUMN b TEXT DEFAULT 'later'; ALTER TABLE u ADD COLUMN c INT NOT NULL DEFAULT 7;
    INSERT INTO u VALUES(2,'x',8); ALTER TABLE u RENAME COLUMN b TO "b 2";""")
sql("phone", """CREATE TABLE android_metadata (locale TEXT); INSERT INTO android_metadata VALUES('en_US');
    CREATE TABLE room_master_table (id INTEGER PRIMARY KEY,identity_hash TEXT); INSERT INTO room_master_table VALUES(42,'a1b2');
    CREATE TABLE `contact` (`_id` INTEGER PRIMARY KEY AUTOINCREMENT NOT NULL, `name` TEXT, [photo] BLOB); INSERT INTO contact VALUES(8,'x',x'ffd8');
    CREATE VIEW people AS SELECT _id, name FROM contact; CREATE INDEX `index_name` ON `contact` (`name`);""",
    pragmas="PRAGMA user_version=12;")
sql("core_data", """CREATE TABLE ZNOTE ( Z_PK INTEGER PRIMARY KEY, Z_ENT INTEGER, Z_OPT INTEGER, ZDATE TIMESTAMP, ZTEXT VARCHAR );
    CREATE TABLE Z_METADATA (Z_VERSION INTEGER PRIMARY KEY, Z_UUID VARCHAR(255), Z_PLIST BLOB);
    INSERT INTO ZNOTE VALUES(1,1,1,725846400.25,'hi'); INSERT INTO Z_METADATA VALUES(1,'U',x'62706c697374');""")
sql("dates_and_defaults", """CREATE TABLE n(id, at TEXT DEFAULT (strftime('%Y-%m-%dT%H:%M:%SZ','now')), r DEFAULT (abs(random())), b DEFAULT x'00', c DEFAULT -1.5e3);
    INSERT INTO n VALUES(1,'2020','2',3,4);""")


@shape(needs="icu_root")
def media_server(c):
    c.executescript("""CREATE TABLE k(a); INSERT INTO k VALUES(1);
        CREATE TABLE metadata_items(id INTEGER PRIMARY KEY AUTOINCREMENT, title TEXT, title_sort TEXT COLLATE icu_root);
        INSERT INTO metadata_items(title,title_sort) VALUES('The Zoo','zoo'),('Alpha','Alpha'),('beta','beta');
        CREATE INDEX index_title_sort ON metadata_items(title_sort);""")


@shape(needs="LOCALIZED")
def phone_with_a_collation(c):
    c.executescript("CREATE TABLE p(n TEXT COLLATE LOCALIZED UNIQUE, v); INSERT INTO p VALUES('b',1),('A',2);")


@shape(needs="icu_root")
def a_tree_in_an_order_of_the_program(c):
    c.executescript("CREATE TABLE k(n TEXT COLLATE icu_root PRIMARY KEY, v) WITHOUT ROWID; INSERT INTO k VALUES('b',1),('A',2),('C',3);")


@shape(needs="slug")
def functions_of_the_program(c):
    c.executescript("""CREATE TABLE p(n TEXT, s TEXT AS (slug(n)), CHECK(slug(n) <> 'x')); INSERT INTO p VALUES('A b'),('C');
        CREATE INDEX i ON p(slug(n)); CREATE VIEW v AS SELECT slug(n) AS s FROM p;""")


# --- tables -----------------------------------------------------------------------------------------------------------

sql("rowids_with_gaps", "CREATE TABLE t(a); INSERT INTO t(rowid,a) VALUES(-9223372036854775808,1),(-2,2),(0,3),(1,4),(2,5),(9,6),(9223372036854775807,7);")
sql("rowid_under_another_name", """CREATE TABLE a(rowid, x); INSERT INTO a(_rowid_,rowid,x) VALUES(5,'r','x');
    CREATE TABLE b(rowid TEXT, _rowid_ TEXT, oid INTEGER PRIMARY KEY); INSERT INTO b VALUES('r','s',9);
    CREATE TABLE c("rowid" INTEGER PRIMARY KEY, y); INSERT INTO c VALUES(3,'y'); CREATE TABLE d(id INTEGER PRIMARY KEY DESC); INSERT INTO d VALUES(8),(7);""")
sql("a_covering_index", "CREATE TABLE t(a, b); INSERT INTO t VALUES(9,1),(3,2),(5,3); CREATE INDEX i ON t(a, b);")
sql("autoincrement", """CREATE TABLE "s'" (id INTEGER PRIMARY KEY AUTOINCREMENT, x); INSERT INTO "s'" VALUES(7,1),(70,2); DELETE FROM "s'" WHERE id=70;
    CREATE TABLE empty(id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO empty VALUES(5); DELETE FROM empty;""")
sql("autoincrement_was_there", "CREATE TABLE s(id INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE s; CREATE TABLE t(a);")
sql("counters_of_nobody", "CREATE TABLE s(id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO sqlite_sequence VALUES('gone',5); DROP TABLE s;")
sql("without_rowid", """CREATE TABLE w(a TEXT, b INT, c, PRIMARY KEY(b DESC, a COLLATE NOCASE)) WITHOUT ROWID;
    INSERT INTO w VALUES('x',1,NULL),('y',2,x''),('Z',2,1.5); CREATE INDEX wi ON w(c);""")
sql("strict", """CREATE TABLE s(a INT, b ANY, c REAL, d TEXT, e BLOB) STRICT; INSERT INTO s VALUES(1,'1',2,'3',x'04'),(NULL,1.0,0.1,'',NULL);
    CREATE TABLE sw(a TEXT PRIMARY KEY, b ANY) STRICT, WITHOUT ROWID; INSERT INTO sw VALUES('k',5);""")
sql("generated_columns", """CREATE TABLE g(a INT, b INT AS (a*2) STORED, c TEXT GENERATED ALWAYS AS (a||'x') VIRTUAL, d);
    INSERT INTO g(a,d) VALUES(1,'p'),(2,'q'),(3,'r'); DELETE FROM g WHERE a=2; CREATE INDEX gi ON g(c);""")
sql("indexes_of_all_kinds", """CREATE TABLE t(a, b TEXT, c); INSERT INTO t VALUES(1,'B','x'),(2,'a',NULL),(3,'C','{"k":5}');
    CREATE INDEX p ON t(a) WHERE c IS NOT NULL; CREATE INDEX e ON t(lower(b), a+1 DESC); CREATE UNIQUE INDEX u ON t(b COLLATE NOCASE);
    CREATE INDEX j ON t(json_extract(c,'$.k')) WHERE json_valid(c);""")
sql("foreign_keys", """CREATE TABLE child(a REFERENCES parent ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED, b REFERENCES nowhere);
    CREATE TABLE parent(id INTEGER PRIMARY KEY); INSERT INTO parent VALUES(1); INSERT INTO child VALUES(1,NULL),(99,5);""")
sql("rows_against_their_checks", """PRAGMA ignore_check_constraints=ON; CREATE TABLE s(a CHECK(a < 5)); INSERT INTO s VALUES(1),(7);
    CREATE TABLE t(a, g AS (a + 1) CHECK(g > 0), CONSTRAINT "t's" CHECK(a > 0)); INSERT INTO t VALUES(1),(-5);""")
sql("statistics", "CREATE TABLE t(a,b); INSERT INTO t VALUES(1,2),(1,3),(2,3); CREATE INDEX i ON t(a,b); CREATE TABLE e(x); ANALYZE;")
sql("created_from_a_query", "CREATE TABLE s(a INT, b VARCHAR(5)); INSERT INTO s VALUES(1,'x'); CREATE TABLE t AS SELECT a, b AS 'b c', a+1 FROM s;")
sql("many_columns", "CREATE TABLE t(%s); INSERT INTO t VALUES(%s);" % (",".join("c%d" % i for i in range(900)), ",".join("1" * 900)))
sql("huge_statements", "CREATE TABLE t(a /* %s */); INSERT INTO t VALUES('%s'); INSERT INTO t VALUES(%s);"
    % ("x" * 200000, "y'';\n" * 100000, "1" + "+1" * 900))

# --- programs that many people have -----------------------------------------------------------------------------------
# "use" is what the program then does: it has to come to the same in a node.

sql("browser_history", """
    CREATE TABLE moz_origins ( id INTEGER PRIMARY KEY, prefix TEXT NOT NULL, host TEXT NOT NULL, frecency INTEGER NOT NULL, UNIQUE (prefix, host) );
    CREATE TABLE moz_places (   id INTEGER PRIMARY KEY, url LONGVARCHAR, title LONGVARCHAR, rev_host LONGVARCHAR, visit_count INTEGER DEFAULT 0,
      hidden INTEGER DEFAULT 0 NOT NULL, last_visit_date INTEGER , guid TEXT, foreign_count INTEGER DEFAULT 0 NOT NULL,
      url_hash INTEGER DEFAULT 0 NOT NULL , origin_id INTEGER REFERENCES moz_origins(id));
    CREATE TABLE moz_meta (key TEXT PRIMARY KEY, value NOT NULL) WITHOUT ROWID;
    CREATE INDEX moz_places_url_hashindex ON moz_places (url_hash); CREATE UNIQUE INDEX moz_places_guid_uniqueindex ON moz_places (guid);
    CREATE INDEX moz_places_lastvisitdateindex ON moz_places (last_visit_date);
    INSERT INTO moz_origins VALUES(1,'https://','example.com',100),(7,'https://','m\u00fcnchen.example',-1);
    INSERT INTO moz_places VALUES(3,'https://example.com/','Example','moc.elpmaxe.',2,0,1700000000123456,'aaaaaaaaaaaa',1,47358327123126,1);
    INSERT INTO moz_meta VALUES('origin_frecency_count',2),('origin_frecency_sum',99.5);""", page_size=32768,
    pragmas="PRAGMA auto_vacuum=INCREMENTAL; PRAGMA user_version=84;", use="""
    INSERT INTO moz_places(url, guid, origin_id) VALUES('https://m\u00fcnchen.example/','bbbbbbbbbbbb',7);
    UPDATE moz_places SET visit_count = visit_count + 1, last_visit_date = 1700000001123456 WHERE url_hash = 47358327123126;
    REPLACE INTO moz_meta VALUES('origin_frecency_sum', 100.25);""")

sql("home_automation", """
    CREATE TABLE state_attributes (attributes_id INTEGER NOT NULL, hash BIGINT, shared_attrs TEXT, PRIMARY KEY (attributes_id));
    CREATE TABLE states_meta (metadata_id INTEGER NOT NULL, entity_id VARCHAR(255), PRIMARY KEY (metadata_id));
    CREATE TABLE states ( state_id INTEGER NOT NULL, entity_id CHAR(0), state VARCHAR(255), last_updated DATETIME, last_updated_ts FLOAT,
      old_state_id INTEGER, attributes_id INTEGER, context_id_bin BLOB, metadata_id INTEGER, PRIMARY KEY (state_id),
      FOREIGN KEY(old_state_id) REFERENCES states (state_id), FOREIGN KEY(attributes_id) REFERENCES state_attributes (attributes_id));
    CREATE TABLE statistics_runs (run_id INTEGER NOT NULL, start DATETIME NOT NULL, PRIMARY KEY (run_id));
    CREATE UNIQUE INDEX ix_states_meta_entity_id ON states_meta (entity_id); CREATE INDEX ix_states_metadata_id_last_updated_ts ON states (metadata_id, last_updated_ts);
    INSERT INTO states_meta VALUES(1,'sensor.k\u00fcche'); INSERT INTO state_attributes VALUES(5,3735928559,'{"unit":"\u00b0C"}');
    INSERT INTO states VALUES(10,NULL,'21.5',NULL,1700000000.1234567,NULL,5,x'018bcfe5680000',1),(11,'','on','2023-11-14 22:13:20.000001',1700000000.0,10,5,NULL,1);
    INSERT INTO statistics_runs VALUES(1,'2023-11-14 22:10:00.000000');""", use="""
    INSERT INTO states(state, last_updated_ts, old_state_id, metadata_id) SELECT '22', max(last_updated_ts) + 0.1, 11, 1 FROM states;
    UPDATE states SET old_state_id = NULL WHERE old_state_id IN (10); DELETE FROM states WHERE state_id IN (10);""")

sql("book_library", """
    CREATE TABLE books ( id INTEGER PRIMARY KEY AUTOINCREMENT, title TEXT NOT NULL DEFAULT 'Unknown' COLLATE NOCASE, sort TEXT COLLATE NOCASE,
      timestamp TIMESTAMP DEFAULT CURRENT_TIMESTAMP, series_index REAL NOT NULL DEFAULT 1.0, uuid TEXT, has_cover BOOL DEFAULT 0,
      last_modified TIMESTAMP NOT NULL DEFAULT "2000-01-01 00:00:00+00:00");
    CREATE TABLE authors ( id INTEGER PRIMARY KEY, name TEXT NOT NULL COLLATE NOCASE, link TEXT NOT NULL DEFAULT "", UNIQUE(name));
    CREATE TABLE books_authors_link ( id INTEGER PRIMARY KEY, book INTEGER NOT NULL, author INTEGER NOT NULL, UNIQUE(book, author) );
    CREATE VIEW meta AS SELECT id, title, (SELECT sortconcat(bal.id, name) FROM books_authors_link AS bal JOIN authors ON(author = authors.id) WHERE book = books.id) authors FROM books;
    CREATE INDEX books_idx ON books (sort COLLATE NOCASE);
    INSERT INTO books(id, title, sort, timestamp, uuid) VALUES(4,'The Trial','Trial, The','2020-01-02 03:04:05.678901+00:00','0b3c'),(9,'x','x',0,'y');
    DELETE FROM books WHERE id=9; INSERT INTO authors VALUES(2,'Franz Kafka',''); INSERT INTO books_authors_link VALUES(1,4,2);
    CREATE TRIGGER books_insert_trg AFTER INSERT ON books BEGIN UPDATE books SET sort=title_sort(NEW.title),uuid=uuid4() WHERE id=NEW.id; END;
    CREATE TRIGGER books_delete_trg AFTER DELETE ON books BEGIN DELETE FROM books_authors_link WHERE book=OLD.id; END;
    CREATE TRIGGER fkc_delete_on_authors BEFORE DELETE ON authors BEGIN
      SELECT CASE WHEN (SELECT COUNT(id) FROM books_authors_link WHERE author=OLD.id) > 0 THEN RAISE(ABORT, 'Foreign key violation: authors is still referenced') END; END;""",
    pragmas="PRAGMA user_version=26;", use="UPDATE books SET title='Der Proce\u00df'; DELETE FROM books; DELETE FROM authors WHERE name = 'FRANZ KAFKA';")

sql("geopackage", """
    CREATE TABLE gpkg_contents (table_name TEXT NOT NULL PRIMARY KEY, data_type TEXT NOT NULL, identifier TEXT UNIQUE,
      last_change DATETIME NOT NULL DEFAULT (strftime('%Y-%m-%dT%H:%M:%fZ','now')), min_x DOUBLE);
    CREATE TABLE gpkg_extensions (table_name TEXT,column_name TEXT,extension_name TEXT NOT NULL,CONSTRAINT ge_tce UNIQUE (table_name, column_name, extension_name));
    CREATE TABLE "roads" ( "fid" INTEGER PRIMARY KEY AUTOINCREMENT NOT NULL, "geom" LINESTRING, "name" TEXT(80), "oneway" BOOLEAN, "km" MEDIUMINT);
    INSERT INTO gpkg_contents VALUES('roads','features','roads','2024-01-01T00:00:00.000Z',-1.5); INSERT INTO gpkg_extensions VALUES('roads','geom','gpkg_rtree_index');
    CREATE VIRTUAL TABLE "rtree_roads_geom" USING rtree(id, minx, maxx, miny, maxy);
    INSERT INTO roads VALUES(3,x'47500003e6100000','A 1',1,12); INSERT INTO rtree_roads_geom VALUES(3,1.5,2.5,3.5,4.5);
    CREATE TRIGGER "rtree_roads_geom_insert" AFTER INSERT ON "roads" WHEN (new."geom" NOT NULL AND NOT ST_IsEmpty(NEW."geom")) BEGIN
      INSERT OR REPLACE INTO "rtree_roads_geom" VALUES (NEW."fid",ST_MinX(NEW."geom"), ST_MaxX(NEW."geom"),ST_MinY(NEW."geom"), ST_MaxY(NEW."geom")); END;
    CREATE TRIGGER "rtree_roads_geom_delete" AFTER DELETE ON "roads" WHEN old."geom" NOT NULL BEGIN DELETE FROM "rtree_roads_geom" WHERE id = OLD."fid"; END;
    CREATE TRIGGER "trigger_delete_feature_count_roads" AFTER DELETE ON "roads" BEGIN UPDATE gpkg_contents SET min_x = min_x - 1 WHERE lower(table_name) = lower('roads'); END;""",
    pragmas="PRAGMA application_id=1196444487; PRAGMA user_version=10300;", use="UPDATE roads SET km = 13; DELETE FROM roads WHERE name = 'A 1';")

sql("version_control", """
    CREATE TABLE blob( rid INTEGER PRIMARY KEY, rcvid INTEGER, size INTEGER, uuid TEXT UNIQUE NOT NULL, content BLOB, CHECK( length(uuid)>=40 AND rid>0 ) );
    CREATE TABLE delta( rid INTEGER PRIMARY KEY, srcid INTEGER NOT NULL REFERENCES blob ); CREATE INDEX delta_i1 ON delta(srcid);
    CREATE TABLE config( name TEXT PRIMARY KEY NOT NULL, value CLOB, mtime DATE, CHECK( typeof(name)='text' AND length(name)>=1 )) WITHOUT ROWID;
    CREATE TABLE plink( pid INTEGER REFERENCES blob, cid INTEGER REFERENCES blob, isprim BOOLEAN, mtime DATETIME, UNIQUE(pid, cid) );
    CREATE VIEW artifact AS SELECT blob.rid, uuid, size, srcid FROM blob LEFT JOIN delta ON (blob.rid=delta.rid);
    INSERT INTO blob VALUES(1,1,5,'da39a3ee5e6b4b0d3255bfef95601890afd80709',x'0000000578da030000000001'),(2,1,-1,'b858cb282617fb0956d960215c8e84d1ccf909c6',NULL);
    INSERT INTO delta VALUES(2,1); INSERT INTO config VALUES('project-name','x',1700000000),('hash-policy',2,2460263.5); INSERT INTO plink VALUES(1,2,1,2460263.4259259);""",
    pragmas="PRAGMA application_id=252006673;", use="""
    REPLACE INTO config VALUES('project-name','y',1700000001); UPDATE blob SET size = 7, content = x'00' WHERE rid = 2; DELETE FROM delta;""")

sql("references", """
    CREATE TABLE itemTypes ( itemTypeID INTEGER PRIMARY KEY, typeName TEXT, display INT DEFAULT 1 -- 0 == hide, 1 == display, 2 == primary
    );
    CREATE TABLE items ( itemID INTEGER PRIMARY KEY, itemTypeID INT NOT NULL, dateAdded TIMESTAMP NOT NULL DEFAULT CURRENT_TIMESTAMP, key TEXT NOT NULL, UNIQUE (key),
      FOREIGN KEY (itemTypeID) REFERENCES itemTypes(itemTypeID) );
    CREATE TABLE itemAttachments ( itemID INTEGER PRIMARY KEY, parentItemID INT, path TEXT, FOREIGN KEY (itemID) REFERENCES items(itemID) ON DELETE CASCADE );
    INSERT INTO itemTypes VALUES(1,'note',0),(14,'attachment',1); INSERT INTO items VALUES(1,1,'2024-01-01 00:00:00','AAAAAAAA'),(2,14,'2024-01-01 00:00:00','BBBBBBBB');
    CREATE TRIGGER fki_itemAttachments BEFORE INSERT ON itemAttachments FOR EACH ROW WHEN NEW.parentItemID IS NOT NULL BEGIN
      SELECT RAISE(ABORT, 'insert on table "itemAttachments" violates foreign key constraint "fki_itemAttachments"')
      WHERE (SELECT COUNT(*) FROM items WHERE itemID = NEW.parentItemID AND itemTypeID IN (1,14)) = 0;
      -- If there is a parent, then it's moved
      DELETE FROM itemTypes WHERE typeName = ';'; END;
    CREATE TRIGGER fku_items AFTER UPDATE OF itemTypeID ON items FOR EACH ROW BEGIN UPDATE itemTypes SET display = display + 1 WHERE itemTypeID = NEW.itemTypeID; END;""",
    use="INSERT INTO itemAttachments VALUES(2,1,'storage:a.pdf'); UPDATE items SET itemTypeID = 14;")

sql("notes_made_by_a_tool", """
    CREATE TABLE [docs] ( [id] INTEGER PRIMARY KEY, [title] TEXT, [tags] TEXT, [score] FLOAT );
    CREATE VIRTUAL TABLE [docs_fts] USING FTS5 ( [title], [tags], content=[docs] );
    CREATE TRIGGER [docs_ai] AFTER INSERT ON [docs] BEGIN INSERT INTO [docs_fts] (rowid, [title], [tags]) VALUES (new.rowid, new.[title], new.[tags]); END;
    CREATE TRIGGER [docs_ad] AFTER DELETE ON [docs] BEGIN INSERT INTO [docs_fts] ([docs_fts], rowid, [title], [tags]) VALUES('delete', old.rowid, old.[title], old.[tags]); END;
    CREATE TRIGGER [docs_au] AFTER UPDATE ON [docs] BEGIN INSERT INTO [docs_fts] ([docs_fts], rowid, [title], [tags]) VALUES('delete', old.rowid, old.[title], old.[tags]);
      INSERT INTO [docs_fts] (rowid, [title], [tags]) VALUES (new.rowid, new.[title], new.[tags]); END;
    CREATE TABLE [_counts] ( [table] TEXT PRIMARY KEY, count INTEGER DEFAULT 0 );
    CREATE TRIGGER [docs_counts_insert] AFTER INSERT ON [docs] BEGIN INSERT OR REPLACE INTO [_counts] VALUES ('docs', COALESCE((SELECT count FROM [_counts] WHERE [table] = 'docs'), 0) + 1); END;
    INSERT INTO docs VALUES(2,'hello world','["a", "b"]',0.5),(30,'other',NULL,1e-7);""",
    use="INSERT INTO docs VALUES(31,'third','[]',3); UPDATE docs SET title = 'hello again' WHERE id = 30; DELETE FROM docs WHERE id = 2;")

sql("jobs_of_a_web_framework", """
    CREATE TABLE "ar_internal_metadata" ("key" varchar NOT NULL PRIMARY KEY, "value" varchar, "created_at" datetime(6) NOT NULL);
    CREATE TABLE "solid_cache_entries" ("id" integer PRIMARY KEY AUTOINCREMENT NOT NULL, "key" blob(1024) NOT NULL, "value" blob(536870912) NOT NULL, "key_hash" integer(8) NOT NULL);
    CREATE TABLE "jobs" ("id" integer PRIMARY KEY AUTOINCREMENT NOT NULL, "arguments" json DEFAULT '{}' NOT NULL, "priority" integer DEFAULT 0 NOT NULL, "finished_at" datetime(6),
      "queue" varchar GENERATED ALWAYS AS (json_extract(arguments, '$.queue')) STORED, "entry_id" integer, CONSTRAINT "fk_rails_81fcbd66af" FOREIGN KEY ("entry_id")
      REFERENCES "solid_cache_entries" ("id") ON DELETE CASCADE, CONSTRAINT chk_rails_1 CHECK (json_valid(arguments)));
    CREATE UNIQUE INDEX "index_on_key_hash" ON "solid_cache_entries" ("key_hash"); CREATE INDEX "index_jobs_unfinished" ON "jobs" ("queue", "priority" DESC) WHERE finished_at IS NULL;
    INSERT INTO ar_internal_metadata VALUES('environment','production','2024-05-06 07:08:09.123456'); INSERT INTO solid_cache_entries VALUES(5,'k',x'0408',-9);
    INSERT INTO jobs(id, arguments, entry_id) VALUES(8,'{"queue":"mail"}',5);""", use="""
    INSERT INTO jobs(arguments) VALUES('{"queue":"default"}'); UPDATE jobs SET arguments = json_set(arguments, '$.queue', 'slow'), finished_at = '2024-05-06' WHERE queue = 'mail';
    INSERT INTO solid_cache_entries(key, value, key_hash) VALUES('l', x'00', -9) ON CONFLICT(key_hash) DO UPDATE SET value = excluded.value;""")

sql("search_in_brackets", """CREATE TABLE [animals] ([id] INTEGER PRIMARY KEY, [name] TEXT, [age] INTEGER DEFAULT 3); INSERT INTO animals VALUES(1,'Cleo',5),(7,'Lila',NULL);
    CREATE VIRTUAL TABLE [animals_fts] USING FTS5 ([name], tokenize='porter', content=[animals]); INSERT INTO animals_fts(animals_fts) VALUES('rebuild');
    CREATE TRIGGER [animals_ai] AFTER INSERT ON [animals] BEGIN
      INSERT INTO [animals_fts] (rowid, [name]) VALUES (new.rowid, new.[name]);
    END;""", use="INSERT INTO animals(name) VALUES('Bertil');")

sql("a_tokenizer_of_the_program", """CREATE TABLE m(id INTEGER PRIMARY KEY AUTOINCREMENT, body); INSERT INTO m VALUES(3,'hi there');
    CREATE VIRTUAL TABLE four USING fts4(content='m', body); INSERT INTO four(four) VALUES('rebuild');
    CREATE VIRTUAL TABLE five USING fts5(body); INSERT INTO five VALUES('x y'); PRAGMA writable_schema=ON;
    UPDATE sqlite_master SET sql='CREATE VIRTUAL TABLE four USING fts4(content=''m'', body, tokenize=collating)' WHERE name='four';
    UPDATE sqlite_master SET sql='CREATE VIRTUAL TABLE five USING fts5(body, tokenize=''own 1'')' WHERE name='five';""",
    use="INSERT INTO m(body) VALUES('more');")

sql("comments_of_a_mapper", """CREATE TABLE share (id INTEGER PRIMARY KEY AUTOINCREMENT NOT NULL, opts CLOB DEFAULT NULL --(DC2Type:json)
    , at DATETIME DEFAULT NULL --(DC2Type:datetime_immutable)
    ); INSERT INTO share(opts) VALUES('{"a":1}');""", use="INSERT INTO share(at) VALUES('2024-01-01 00:00:00');")

sql("conflicts_that_end_well", """CREATE TABLE a(x UNIQUE ON CONFLICT REPLACE, y NOT NULL ON CONFLICT REPLACE DEFAULT 7); INSERT INTO a VALUES(1,NULL),(1,2),(NULL,3);
    CREATE TABLE b(x PRIMARY KEY ON CONFLICT IGNORE, y) WITHOUT ROWID; INSERT INTO b VALUES(1,2),(1,3);""",
    use="INSERT INTO a VALUES(1,9); INSERT INTO b VALUES(1,4),(2,5);")

sql("names_in_other_letters", """
    CREATE TABLE "\u0442\u0430\u0431\u043b\u0438\u0446\u0430"("\u0438\u043c\u044f" TEXT, "a\nb" INT, "it's ""so"" x" REAL, \u6570\u636e);
    CREATE TABLE "\u0441\u044b\u043d"(id INTEGER PRIMARY KEY, "\U0001f600" REFERENCES "\u0442\u0430\u0431\u043b\u0438\u0446\u0430"("\u0438\u043c\u044f"));
    CREATE UNIQUE INDEX "i\n;\n" ON "\u0442\u0430\u0431\u043b\u0438\u0446\u0430"("\u0438\u043c\u044f") WHERE "a\nb" > 0;
    CREATE VIEW "\u89c6\u56fe" AS SELECT "a\nb" AS "c\r\nd", "it's ""so"" x", \u6570\u636e FROM "\u0442\u0430\u0431\u043b\u0438\u0446\u0430"; CREATE VIEW "v\n2" AS SELECT * FROM "\u89c6\u56fe";
    CREATE TRIGGER "t'\n""r" INSTEAD OF INSERT ON "v\n2" BEGIN INSERT INTO "\u0442\u0430\u0431\u043b\u0438\u0446\u0430" VALUES('\u044f', NEW."c\r\nd", NEW."it's ""so"" x", NEW.\u6570\u636e); END;
    INSERT INTO "v\n2" VALUES(1, 2, '\u503c'); INSERT INTO "\u0441\u044b\u043d" VALUES(4, '\u044f');""",
    use="""INSERT INTO "v\n2" VALUES(0, 3, x'00'); UPDATE "\u0442\u0430\u0431\u043b\u0438\u0446\u0430" SET "a\nb" = -1 WHERE "it's ""so"" x" = 2;""")


@shape(use="""INSERT INTO conversations(id, json) VALUES('c2', '{"type":"private","e164":"+1555"}');
              UPDATE messages SET json = '{"isStory":1}', readStatus = 1 WHERE id = 'm1';""")
def messenger(c):
    """Its search has a tokenizer of its own."""
    c.executescript("""CREATE TABLE conversations( id STRING PRIMARY KEY ASC, json TEXT, type STRING AS (json ->> '$.type'), e164 STRING );
        CREATE TABLE messages( rowid INTEGER PRIMARY KEY ASC, id STRING UNIQUE, json TEXT, readStatus INTEGER, expires_at INT, body TEXT,
          isStory INTEGER GENERATED ALWAYS AS (json_extract(json, '$.isStory') IS 1) STORED, shouldAffect INTEGER AS (readStatus IS NOT 1));
        CREATE INDEX messages_unread ON messages(readStatus, shouldAffect) WHERE readStatus IS NOT NULL; CREATE INDEX c_type ON conversations(type);
        CREATE TABLE messages_fts_data(id INTEGER PRIMARY KEY, block BLOB); CREATE TABLE messages_fts_idx(segid, term, pgno, PRIMARY KEY(segid, term)) WITHOUT ROWID;
        CREATE TABLE messages_fts_content(id INTEGER PRIMARY KEY, c0); CREATE TABLE messages_fts_docsize(id INTEGER PRIMARY KEY, sz BLOB);
        CREATE TABLE messages_fts_config(k PRIMARY KEY, v) WITHOUT ROWID; INSERT INTO messages_fts_config VALUES('version', 4);
        INSERT INTO messages_fts_data VALUES(1, x''), (10, x'00000000000000'); INSERT INTO conversations(id, json) VALUES('c1', '{"type":"group"}');
        INSERT INTO messages(rowid, id, json, readStatus, body) VALUES(5, 'm1', '{}', 0, 'hello'), (9, 'm2', '{"isStory":1}', NULL, NULL);
        CREATE TRIGGER messages_on_delete AFTER DELETE ON messages BEGIN DELETE FROM messages_fts WHERE rowid = old.rowid; END; PRAGMA writable_schema=ON;""")
    c.execute("INSERT INTO sqlite_master VALUES('table','messages_fts','messages_fts',0,?)",
              ["CREATE VIRTUAL TABLE messages_fts USING fts5( body, tokenize = 'signal_tokenizer' )"])


# --- texts and values -------------------------------------------------------------------------------------------------


@shape()
def values_of_every_kind(c):
    values = [None, 0, -1, 2**63 - 1, -2**63, 0.0, -0.0, 1.0, 0.1 + 0.2, 5e-324, 1.7976931348623157e308, 1e15, 1e16, 123456789012345680.0,
              float("inf"), float("-inf"), "", "it's", "1", "1.0", "a\r\nb", "\r", "\n", "a\0b", "\0", "\\r\r\\0\0\\r0.", "\\n", ".quit\n.exit\n/\ngo\n",
              "\u00e9\U0001f600\u2028", "\x01\x1b[0m\x7f", ";", "--", "/*", b"", b"\0", b"a\r\nb", b"\xff\xfe"]
    c.execute("CREATE TABLE v(a, t TEXT, i INTEGER, r REAL, n NUMERIC, b BLOB)")
    c.executemany("INSERT INTO v(a,b,t) VALUES(?,?,?)", [(v, v, v) for v in values])
    c.execute("INSERT INTO v(t) VALUES(CAST(x'61ff80c3' AS TEXT))")


@shape(encoding="UTF-16le")
def values_in_utf16(c):
    values_of_every_kind(c)
    c.execute("DELETE FROM v WHERE rowid=(SELECT max(rowid) FROM v)")


@shape(encoding="UTF-16be")
def characters_that_utf8_does_not_bring_back(c):
    c.execute("CREATE TABLE v(a TEXT UNIQUE)")
    for odd in "ffff", "fffe", "fffd", "d83d", "dc000062":
        c.execute("INSERT INTO v VALUES(CAST(x'0061%s' AS TEXT))" % odd)


sql("comments_in_odd_places", """CREATE TABLE /* x */ t( -- the table; really
      a /* ; */, b -- last'
    ) /* behind */; INSERT INTO t VALUES(1,2);
    CREATE VIEW v AS SELECT a FROM t -- all of it
    ; CREATE VIEW v2 AS SELECT b FROM t /* all; */;
    CREATE INDEX i ON t(a) /* c */; CREATE TRIGGER g AFTER INSERT ON t BEGIN -- begin; END;
      SELECT 1; /* END; */ SELECT CASE WHEN 1 THEN 2 END; END;""")
sql("views_on_views", """CREATE VIEW c AS SELECT * FROM b; CREATE VIEW b AS SELECT x AS y FROM a; CREATE TABLE a(x); INSERT INTO a VALUES(1);
    CREATE VIEW gone AS SELECT * FROM nowhere; CREATE VIEW named(p,q) AS WITH w AS (SELECT 1,2) SELECT * FROM w;
    CREATE TRIGGER ti INSTEAD OF INSERT ON c BEGIN INSERT INTO a VALUES(new.y); END;""")
sql("triggers", """CREATE TABLE t(a, at); CREATE TABLE log(x);
    CREATE TRIGGER "t 1" AFTER UPDATE OF a ON t WHEN old.a <> new.a BEGIN INSERT INTO log VALUES(old.a||';'||new.a); END;
    CREATE TRIGGER t2 BEFORE DELETE ON t BEGIN SELECT RAISE(ABORT,'no; END') WHERE old.a=1; END;
    INSERT INTO t VALUES(1,1),(2,2); UPDATE t SET a=3 WHERE a=2;""")
sql("odd_names", """CREATE TABLE "select"("from", "a""b", [c d], `e``f`, 'g''h'); INSERT INTO "select" VALUES(1,2,3,4,5);
    CREATE TABLE "t;\n.quit\n"(a); INSERT INTO "t;\n.quit\n" VALUES('x'); CREATE TABLE "\u00fcber"("\u00e4"); CREATE TABLE ""(""); INSERT INTO "" VALUES(1);
    CREATE TABLE "a.b"(x); CREATE TABLE "%s"(x); CREATE INDEX "i ""x"" y" ON "select"("a""b");""")
sql("line_breaks_of_windows", "CREATE TABLE t(\r\n  a,\r\n  b\r\n);\r\nINSERT INTO t VALUES('one\r\ntwo', 'x');\r\nCREATE VIEW v AS\r\nSELECT a\r\nFROM t;")
sql("strings_in_double_quotes", """CREATE TABLE t(a DEFAULT "x", b CHECK(b <> "none")); INSERT INTO t(b) VALUES('y');""")


# --- by chance --------------------------------------------------------------------------------------------------------

def by_chance(seed):
    """A schema that nobody has thought of."""
    rnd = random.Random(seed)

    def value():
        return rnd.choice([None, rnd.randrange(-9, 9), rnd.randrange(-2**63, 2**63), rnd.random() * 10 ** rnd.randrange(-20, 20),
                           "".join(rnd.choice("ab'\"\\;\r\n\0\u00e9\U0001f600 .-") for _ in range(rnd.randrange(9))),
                           bytes(rnd.randrange(256) for _ in range(rnd.choice([0, 3, 9, 6000])))])

    def fill(c):
        for t in range(rnd.randrange(1, 5)):
            n = rnd.randrange(1, 6)
            columns = ['"c%d" %s %s' % (i, rnd.choice(["", "INT", "TEXT", "REAL", "BLOB", "NUMERIC", "VARCHAR(3)"]),
                                        rnd.choice(["", "", "COLLATE NOCASE", "DEFAULT 'x;'", "/* , */"])) for i in range(n)]
            table, end = '"t %d"' % t, ""
            kind = rnd.randrange(5)
            if kind == 0:
                columns.insert(rnd.randrange(n + 1), "id INTEGER PRIMARY KEY" + rnd.choice(["", " AUTOINCREMENT"]))
            elif kind == 1:
                columns.append("k PRIMARY KEY")
                end = "WITHOUT ROWID"
            elif kind == 2:
                columns.insert(rnd.randrange(n + 1), "g AS (typeof(c0) || 'x') " + rnd.choice(["STORED", "VIRTUAL"]))
            c.execute("CREATE TABLE %s(%s)%s" % (table, ", ".join(columns), end))
            names = ['"c%d"' % i for i in range(n)]
            for row in range(rnd.randrange(40)):
                into, values = list(names), [value() for _ in names]
                if kind == 1:
                    into, values = into + ["k"], values + [row]
                elif rnd.random() < .2:
                    into, values = into + ["rowid"], values + [rnd.randrange(-99, 9999)]
                c.execute("INSERT OR IGNORE INTO %s(%s) VALUES(%s)" % (table, ",".join(into), ",".join("?" * len(into))), values)
            c.execute("DELETE FROM %s WHERE c0 %% 3 = 1" % table)
            for i in range(rnd.randrange(3)):
                c.execute('CREATE INDEX "i%d %d" ON %s(%s%s)%s' % (t, i, table, rnd.choice(names), rnd.choice(["", " DESC", " COLLATE RTRIM"]),
                                                                rnd.choice(["", " WHERE c0 > 1", " -- why\n"])))
            if rnd.random() < .4:
                c.execute('CREATE VIEW "v%d" AS SELECT * FROM %s %s' % (t, table, rnd.choice(["", "-- all", "/* ; */"])))
            if rnd.random() < .3:
                c.execute("CREATE VIRTUAL TABLE f%d USING %s(x, y)" % (t, rnd.choice(["fts5", "fts4", "fts3"])))
                c.execute("INSERT INTO f%d VALUES('hello', ?)" % t, [str(value())])
        c.execute("PRAGMA user_version=%d" % rnd.randrange(-9, 99))

    return fill, dict(encoding=rnd.choice(["UTF-8", "UTF-8", "UTF-16le", "UTF-16be"]), page_size=512 << rnd.randrange(8))


for _seed in range(30):
    _fill, _how = by_chance(_seed)
    SHAPES.append(("by_chance_%d" % _seed, _fill, _how))


# --- what is in them --------------------------------------------------------------------------------------------------

def checked(c):
    """What PRAGMA integrity_check says.  Since SQLite 3.44 that opens virtual tables, and fails at one that only its own program
    can open: then all else is checked, the tables behind it too, in a copy of the pages that does not name it."""
    try:
        return c.execute("PRAGMA integrity_check").fetchall()
    except sqlite3.OperationalError as error:
        if "tokenizer" not in str(error):
            raise
    copy = open_with_everything(":memory:")
    c.backup(copy)
    copy.execute("PRAGMA writable_schema=ON")
    for name, in copy.execute("SELECT name FROM sqlite_master WHERE type='table' AND rootpage=0").fetchall():
        try:
            copy.execute('SELECT 1 FROM "%s" LIMIT 0' % name.replace('"', '""'))
        except sqlite3.OperationalError:
            copy.execute("DELETE FROM sqlite_master WHERE name=?", (name,))
    copy.executescript("PRAGMA writable_schema=RESET")
    rows = copy.execute("PRAGMA integrity_check").fetchall()
    copy.close()
    return rows


def content(path):
    """Everything that must survive: schema, rows with their numbers, types and bytes, counters, numbers of the header."""
    c = open_with_everything(path)
    c.text_factory = bytes
    found = {}

    def text(b):
        return b.decode("utf-8", "surrogateescape") if isinstance(b, bytes) else b

    def quoted(name):
        return '"%s"' % name.replace('"', '""')

    for pragma in ("user_version", "application_id", "encoding"):
        found[pragma] = c.execute("PRAGMA " + pragma).fetchone()[0]
    rows = [[text(v) for v in row] for row in c.execute("SELECT type, name, tbl_name, sql, rootpage FROM sqlite_master")]
    found["schema"] = sorted([k, n, t, (s or "").rstrip()] for k, n, t, s, _ in rows if not n.startswith("sqlite_"))
    for kind, name, _, _, root in rows:
        if kind != "table" or root == 0 or (name.startswith("sqlite_") and name not in ("sqlite_sequence", "sqlite_stat1")):
            continue
        columns = [text(r[1]) for r in c.execute("PRAGMA table_xinfo(%s)" % quoted(name))]
        values = ", ".join(map(quoted, columns))
        number = next((n for n in ("rowid", "_rowid_", "oid") if n not in [k.lower() for k in columns]), None)
        select = "SELECT %s FROM %s NOT INDEXED"
        try:
            got = c.execute(select % ((number + ", " if number and not name.startswith("sqlite_") else "") + values, quoted(name))).fetchall()
        except sqlite3.OperationalError as error:
            if "no such column" not in str(error):
                raise
            got = c.execute(select % (values, quoted(name))).fetchall()  # WITHOUT ROWID
        # A text and a blob of the same bytes are told apart by their types.
        types = c.execute(select % (", ".join("typeof(%s)" % quoted(n) for n in columns), quoted(name))).fetchall()
        found["rows of " + name] = sorted(map(repr, zip(got, types)))
    found["check"] = [text(r[0]) for r in checked(c)]
    c.close()
    return found
