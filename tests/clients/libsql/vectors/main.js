// Runs the vector stores of Mastra and LangChain.js on a URL, and prints their results as JSON.
// libSQL's search is approximate. It is exact on these small tables, but can miss rows after a deletion, until REINDEX.
import { LibSQLVectorStore } from "@langchain/community/vectorstores/libsql";
import { createClient } from "@libsql/client";
import { LibSQLVector } from "@mastra/libsql";

const DIMENSIONS = 384;
const url = process.argv[2];
const numbers = Array.from({ length: 30 }, (_, i) => i);
const embed = (n) => Array.from({ length: DIMENSIONS }, (_, i) => Math.sin((n + 1) * (i + 1) * 0.37) + Math.cos(i + n / 9));
const metadata = (n) => ({ n, parity: n % 2 ? "odd" : "even" });

async function mastra() {
  const store = new LibSQLVector({ id: "test", url });
  const indexName = "notes";
  const search = (options) => store.query({ indexName, queryVector: embed(7.01), topK: 5, ...options });

  // If vector_top_k() fails, the store only warns, and sorts the table instead.
  store.logger.warn = (message, error) => { throw error; };
  await store.createIndex({ indexName, dimension: DIMENSIONS });
  await store.upsert({ indexName, ids: numbers.map((n) => `note-${n}`), vectors: numbers.map(embed), metadata: numbers.map(metadata) });
  const results = [await search(), await search({ filter: { parity: "even" }, includeVector: true })];
  await store.updateVector({ indexName, id: "note-1", update: { vector: embed(7.02) } });
  await store.deleteVector({ indexName, id: "note-7" });
  await createClient({ url }).execute("REINDEX notes_vector_idx");
  results.push(await search());
  const refused = await store.upsert({ indexName, vectors: [[1, 2]] }).then(() => "accepted", (error) => error.message);
  return { results, refused: /dimension/i.test(refused), indexes: await store.listIndexes(), stats: await store.describeIndex({ indexName }) };
}

async function langchain() {
  const db = createClient({ url });
  const embeddings = { embedDocuments: async (texts) => texts.map(Number).map(embed), embedQuery: async (text) => embed(Number(text)) };
  const store = new LibSQLVectorStore(embeddings, { db, table: "docs", column: "embedding" });

  await db.execute(`CREATE TABLE docs(id INTEGER PRIMARY KEY AUTOINCREMENT, content TEXT, metadata TEXT, embedding F32_BLOB(${DIMENSIONS}))`);
  await db.execute("CREATE INDEX idx_docs_embedding ON docs(libsql_vector_idx(embedding))");
  const ids = await store.addDocuments(numbers.map((n) => ({ pageContent: String(n), metadata: metadata(n) })));
  const results = [await store.similaritySearchWithScore("7.01", 5),
                   await store.similaritySearchWithScore("7.01", 10, { parity: { operator: "=", value: "even" } })];
  await store.delete({ ids: [ids[7]] });
  await db.execute("REINDEX idx_docs_embedding");
  results.push(await store.similaritySearchWithScore("7.01", 5));
  return { ids, results };
}

process.stdout.write(JSON.stringify({ mastra: await mastra(), langchain: await langchain() }), () => process.exit());
