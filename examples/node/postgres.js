import pg from 'pg';

const address = process.argv[2] ?? '127.0.0.1:5432';
const client = new pg.Client(`postgresql://postgres:postgres@${address}/postgres`);
await client.connect();

await client.query('CREATE TABLE IF NOT EXISTS cities (id int PRIMARY KEY, name text)');
await client.query('INSERT INTO cities VALUES ($1, $2) ON CONFLICT DO NOTHING', [1, 'Oulu']);
const { rows } = await client.query('SELECT name FROM cities WHERE id = $1', [1]);
console.log(rows[0].name);
await client.end();
