// Each script must leave exactly this row in the table `items`.
export const item = { name: "kept", big: 2n ** 63n - 1n, data: Buffer.from([0, 255, 255, 254]) };
export const config = { url: process.env.DATABASE_URL, intMode: "bigint" };
