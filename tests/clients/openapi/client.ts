// Runs SQL with parameters through the types that openapi-typescript generates, and prints the rows.
import createClient from 'openapi-fetch';
import type {paths} from './api.js';

declare const process: {argv: string[]};

const client = createClient<paths>({baseUrl: process.argv[2]});
const written = await client.POST('/db/execute', {
  params: {query: {transaction: true}},
  body: ['CREATE TABLE t(id, name)', ['INSERT INTO t VALUES(?, ?)', 1, 'tea'], ['INSERT INTO t VALUES(:id, :name)', {id: 2, name: null}]],
});
if (written.data?.results?.[2].rows_affected !== 1) throw new Error(JSON.stringify(written));
const read = await client.POST('/db/query', {body: [['SELECT * FROM t WHERE id >= ?', 1]]});
console.log(JSON.stringify(read.data?.results?.[0].values));
